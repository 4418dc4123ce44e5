/**
 * Runs in the page, and logs siblings that share a React key. The production build prints no such
 * warning, but it reports each render to the hook of React's DevTools.
 */
window.__REACT_DEVTOOLS_GLOBAL_HOOK__ = (() => {
  const check = (parent) => {
    // React has not rendered this subtree again.
    if (parent.child === parent.alternate?.child) return;
    const keys = new Set();
    for (let child = parent.child; child !== null; child = child.sibling) {
      if (keys.has(child.key)) console.error(`duplicate React key: ${child.key}`);
      if (child.key !== null) keys.add(child.key);
      check(child);
    }
  };
  return {
    supportsFiber: true,
    inject: () => 1,
    onCommitFiberRoot: (_renderer, root) => check(root.current),
  };
})();
