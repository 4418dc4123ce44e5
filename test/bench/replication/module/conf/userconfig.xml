<!DOCTYPE safe>
<safe>
  <!-- One replicated directory and nothing else: the bench's own programs write into it. -->
  <macro name="DATA" value="/srv/write"/>
  <macro name="SYNC" value="write"/>
  <macro name="WRITEBACK" value="off"/>
  <service mode="mirror">
    <heart>
      <heartbeat name="default"/>
    </heart>
    <rfs sync="%SYNC%" writeback="%WRITEBACK%">
      <replicated dir="%DATA%" mode="read_only"/>
    </rfs>
    <user nicestoptimeout="5s" forcestoptimeout="5s"/>
  </service>
</safe>
