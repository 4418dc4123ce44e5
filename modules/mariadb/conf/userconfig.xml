<!DOCTYPE safe>
<safe>
  <parameter name="vip" type="address" default="" description="virtual IP; not needed behind a load balancer"/>
  <parameter name="service" type="unit" default="mariadb" description="systemd unit"/>
  <parameter name="data" type="directory" default="/var/lib/mysql" description="data directory"/>
  <parameter name="extra_directories" type="directory" list="yes" default="" description="other directories to replicate, such as binary logs"/>
  <parameter name="config" type="directory" list="yes" default="/etc/mysql" description="configuration directories and files"/>
  <parameter name="replicate_config" type="switch" default="off" description="replicate config too; a new module gets on"/>
  <parameter name="port" type="port" default="" description="port that the server is configured for; without it, the service is not probed"/>
  <parameter name="start_timeout" type="duration" default="30m" description="time allowed for a start, including crash recovery"/>
  <parameter name="recovery_target" type="duration" default="0" description="lower innodb_log_file_size so that a crash recovery takes about this long; 0: no limit; a new module gets 10s"/>
  <parameter name="sync" type="name" choices="write,fsync,disk" default="disk" description="replication mode; only write keeps data that was not flushed"/>
  <!-- common parameters -->
  <parameter name="certificate" type="secret" default="" description="TLS key and certificate as PEM, written to server.pem in the data directory"/>
  <parameter name="network" type="name" default="default" description="cluster network for heartbeats"/>
  <service mode="mirror" boot="auto">
    <heart><heartbeat name="%network%"/></heart>
    <vip if="vip">
      <interface_list><interface><real_interface>
        <virtual_addr addr="%vip%" where="one_side_alias"/>
      </real_interface></interface></interface_list>
    </vip>
    <rfs sync="%sync%">
      <replicated dir="%data%"/>
      <replicated each="extra_directories" dir="%extra_directories%"/>
      <replicated if="replicate_config" each="config" dir="%config%"/>
    </rfs>
    <user starttimeout="%start_timeout%" startfailure="stopstart">
      <var name="SERVICES" value="%service%"/>
      <var name="DIRECTORIES" value="%data%,%extra_directories%"/>
      <var if="replicate_config" name="REBUILT_DIRECTORIES" value="%config%"/>
      <var name="DATA" value="%data%"/>
      <var name="SYNC" value="%sync%"/>
      <var name="RECOVERY_TARGET" value="%recovery_target%"/>
      <var if="certificate" name="DATA_SERVER_PEM" value="%certificate%"/>
      <var name="VIP" value="%vip%"/>
      <var name="PORT" value="%port%"/>
      <var name="SERVICE_PORTS" value="%port%"/>
      <!-- common variables -->
    </user>
    <errd polltimer="5s">
      <proc name="%service%" service="yes" class="prim" action="restart"/>
    </errd>
    <check>
      <command ident="ready" when="prim" exec="units.sh" arg="ready" timeout="15s"/>
      <command ident="standby" when="second" exec="units.sh" arg="check" action="noaction" interval="30s" timeout="15s" failures="1"/>
    </check>
  </service>
</safe>
