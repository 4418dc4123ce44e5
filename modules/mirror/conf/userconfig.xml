<!DOCTYPE safe>
<safe>
  <parameter name="vip" type="address" default="" description="virtual IP; not needed behind a load balancer"/>
  <parameter name="services" type="unit" list="yes" description="systemd units, in start order"/>
  <parameter name="auxiliary" type="unit" list="yes" default="" description="those of the services whose failure is only reported"/>
  <parameter name="directories" type="directory" list="yes" description="directories and existing files to replicate"/>
  <parameter name="files" type="directory" list="yes" default="" description="files to replicate that may not exist yet"/>
  <parameter name="mounted_files" type="directory" list="yes" default="" description="those of the files that the application writes in place; their writes wait for the other node"/>
  <parameter name="ports" type="port" list="yes" default="" description="TCP ports to check on 127.0.0.1"/>
  <parameter name="url" type="text" default="" description="health check URL, such as http://127.0.0.1/health"/>
  <parameter name="service_ports" type="port" list="yes" default="%ports%" description="TCP ports that clients connect to"/>
  <parameter name="check_command" type="text" default="" description="shell command that validates the application's configuration"/>
  <parameter name="sync" type="name" choices="write,fsync,disk" default="write" description="replication mode; disk is fastest, and keeps all that one VM keeps through a power cut"/>
  <parameter name="start_timeout" type="duration" default="10m" description="time allowed for a start, including crash recovery"/>
  <parameter name="parallel_start" type="switch" default="off" description="start the units as a boot does: one waits for another only with After="/>
  <parameter name="known_parts" type="switch" default="off" description="check PostgreSQL, MariaDB, Redis, nginx and Apache among the units as their own templates do, and the configuration of PHP-FPM"/>
  <parameter name="recovery_target" type="duration" default="0" description="with known_parts: limit a database's crash recovery to about this long; 0: no limit; a new module gets 10s"/>
  <parameter name="watch_containers" type="switch" default="on" description="restart the application if one of its containers stops; off: their restart policies decide"/>
  <parameter name="hostname" type="name" default="" description="host name that the units see on every node; empty: the node's own"/>
  <parameter name="source_address" type="switch" default="off" description="send UDP replies and outgoing connections from the virtual IP"/>
  <parameter name="login_users" type="switch" default="off" description="the application logs in the node's users; the watch then compares their passwords"/>
  <!-- common parameters -->
  <parameter name="network" type="name" default="default" description="cluster network for heartbeats"/>
  <service mode="mirror" boot="auto">
    <heart><heartbeat name="%network%"/></heart>
    <vip if="vip">
      <interface_list><interface><real_interface>
        <virtual_addr unless="source_address" addr="%vip%" where="one_side_alias"/>
        <virtual_addr if="source_address" addr="%vip%" where="one_side"/>
      </real_interface></interface></interface_list>
    </vip>
    <rfs sync="%sync%">
      <replicated each="directories" dir="%directories%"/>
      <replicated each="files" dir="%files%"/>
    </rfs>
    <user starttimeout="%start_timeout%" startfailure="stopstart">
      <var name="SERVICES" value="%services%"/>
      <var if="auxiliary" name="AUXILIARY_SERVICES" value="%auxiliary%"/>
      <var if="parallel_start" name="PARALLEL_START" value="on"/>
      <var if="known_parts" name="KNOWN_PARTS" value="on"/>
      <var name="SYNC" value="%sync%"/>
      <var if="known_parts" name="RECOVERY_TARGET" value="%recovery_target%"/>
      <var unless="watch_containers" name="WATCH_CONTAINERS" value="off"/>
      <var if="files" name="REPLICATED_FILES" value="%files%"/>
      <var if="mounted_files" name="MOUNTED_FILES" value="%mounted_files%"/>
      <var name="SERVICE_PORTS" value="%service_ports%"/>
      <var name="CHECK_COMMAND" value="%check_command%"/>
      <var unless="check_command" name="START_CHECK_ON_CHANGE" value="on"/>
      <var if="hostname" name="VHOST_UNITS" value="on"/>
      <var if="source_address" name="SEND_FROM_VIP" value="on"/>
      <var if="login_users" name="LOGIN_USERS" value="on"/>
      <!-- common variables -->
    </user>
    <vhost if="hostname"><virtualhostname name="%hostname%" envfile="vhostenv.sh"/></vhost>
    <errd polltimer="5s">
      <proc each="services" name="%services%" service="yes" class="prim" action="restart"/>
    </errd>
    <check>
      <command if="known_parts" ident="ready" when="prim" exec="units.sh" arg="ready" timeout="15s"/>
      <http if="url" ident="health" when="prim" url="%url%"/>
      <tcp each="ports" ident="port_%ports%" when="prim"><to addr="127.0.0.1" port="%ports%"/></tcp>
    </check>
  </service>
</safe>
