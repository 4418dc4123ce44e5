# The dev container, in which the checkout is mounted.
FROM node:26-bookworm-slim AS tools
WORKDIR /mirrorfarm
COPY packaging/setup.mjs packaging/
RUN apt-get update -q \
  && apt-get install -y -q --no-install-recommends ca-certificates git socat \
  && node packaging/setup.mjs --stages unit smoke \
  && rm -rf /var/lib/apt/lists/*

# The playground, with a copy of the checkout. compose.yaml runs it.
FROM tools AS playground
RUN chown -R node:node .
USER node
COPY --chown=node:node package.json package-lock.json .npmrc ./
RUN node packaging/setup.mjs tools
COPY --chown=node:node . .
RUN node packaging/setup.mjs playground
USER root
ENTRYPOINT ["sh", ".devcontainer/entrypoint.sh"]
CMD ["npm", "start"]
