<!DOCTYPE safe>
<safe>
  <parameter name="vip" type="address" default="" description="virtual IP; not needed behind a load balancer"/>
  <parameter name="extra_directories" type="directory" list="yes" default="" description="other directories to replicate, such as transaction logs"/>
  <parameter name="port" type="port" default="1433" description="port that the server is configured for"/>
  <parameter name="start_timeout" type="duration" default="30m" description="time allowed for a start, including crash recovery"/>
  <parameter name="sync" type="name" choices="write,fsync,disk" default="disk" description="replication mode; only write keeps data that was not flushed"/>
  <!-- common parameters opt-in rehearsal -->
  <parameter name="network" type="name" default="default" description="cluster network for heartbeats"/>
  <service mode="mirror" boot="auto">
    <heart><heartbeat name="%network%"/></heart>
    <vip if="vip">
      <interface_list><interface><real_interface>
        <virtual_addr addr="%vip%" where="one_side_alias"/>
      </real_interface></interface></interface_list>
    </vip>
    <rfs sync="%sync%">
      <replicated dir="/var/opt/mssql/data"/>
      <replicated dir="/var/opt/mssql/secrets"/>
      <replicated each="extra_directories" dir="%extra_directories%"/>
    </rfs>
    <user starttimeout="%start_timeout%" startfailure="stopstart">
      <var name="SERVICES" value="mssql-server"/>
      <var name="DIRECTORIES" value="/var/opt/mssql/data,/var/opt/mssql/secrets,%extra_directories%"/>
      <var name="SERVICE_PORTS" value="%port%"/>
      <!-- common variables except ignore -->
      <var name="IGNORED_PATHS" value="/var/opt/mssql/.system,%ignore%"/>
    </user>
    <errd polltimer="5s">
      <proc name="mssql-server" service="yes" class="prim" action="restart"/>
    </errd>
    <check>
      <command ident="standby" when="second" exec="units.sh" arg="check" action="noaction" interval="30s" timeout="15s" failures="1"/>
      <tcp ident="port_%port%" when="prim"><to addr="127.0.0.1" port="%port%"/></tcp>
    </check>
  </service>
</safe>
