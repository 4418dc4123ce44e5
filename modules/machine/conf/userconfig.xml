<!DOCTYPE safe>
<safe>
  <parameter name="vip" type="address" default="" description="virtual IP, which is the machine's own address; not needed behind a load balancer"/>
  <parameter name="vip6" type="address" default="" description="the machine's IPv6 address, beside an IPv4 address in vip"/>
  <parameter name="source" type="text" default="" description="for a new machine: root tarball or directory on the first primary"/>
  <parameter name="size" type="name" default="" description="initial size of a new machine's disk; empty: chosen from the source"/>
  <parameter name="size_max" type="name" default="" description="size beyond which the disk does not grow by itself; empty: as far as both nodes have room"/>
  <parameter name="name" type="name" default="%module%" description="names the machine's unit on the nodes, and is a new machine's host name"/>
  <parameter name="data" type="directory" default="/srv/machines/%name%" description="directory of the machine's disk, root.img"/>
  <parameter name="ports" type="port" list="yes" default="" description="TCP ports that clients connect to; without a virtual IP, only these reach the machine"/>
  <parameter name="udp_ports" type="port" list="yes" default="" description="without a virtual IP: UDP ports that reach the machine"/>
  <parameter name="ssh_port" type="port" default="2222" description="without a virtual IP: the node's port that leads to the machine's port 22"/>
  <parameter name="address" type="text" default="" description="IPv4 address of the node that the machine came from, such as 10.0.0.11/24, which it keeps as a second one"/>
  <parameter name="interface" type="name" default="eth0" description="name of the machine's network interface"/>
  <parameter name="mac" type="text" default="" description="the machine's MAC address; empty: derived from the module's name and virtual IP"/>
  <parameter name="link" type="name" choices="auto,routed,masquerade,translated" default="auto" description="auto: join the node's network with the machine's own MAC address, if it is admitted; masquerade: connect from the serving node's address; translated: also be reached there, as through a cloud's public address"/>
  <parameter name="start_timeout" type="duration" default="10m" description="time allowed for a boot, and for building a new machine"/>
  <parameter name="shutdown_timeout" type="duration" default="5m" description="time allowed for a shutdown"/>
  <parameter name="sync" type="name" choices="write,fsync,disk" default="disk" description="replication mode; disk keeps all that one VM keeps through a power cut"/>
  <!-- common parameters except standby_sync watch ignore -->
  <parameter name="network" type="name" default="default" description="cluster network for heartbeats"/>
  <service mode="mirror" boot="auto">
    <heart><heartbeat name="%network%"/></heart>
    <vip if="vip">
      <interface_list><interface><real_interface>
        <virtual_addr addr="%vip%" where="one_side_alias"/>
        <virtual_addr if="vip6" addr="%vip6%" where="one_side_alias"/>
      </real_interface></interface></interface_list>
    </vip>
    <rfs sync="%sync%">
      <replicated dir="%data%"/>
    </rfs>
    <user starttimeout="%start_timeout%" nicestoptimeout="%shutdown_timeout%" startfailure="stopstart">
      <var name="SERVICES" value="machine-%name%"/>
      <var name="MACHINE_IMAGE" value="%data%/root.img"/>
      <var name="SOURCE" value="%source%"/>
      <var name="SIZE" value="%size%"/>
      <var name="SIZE_MAX" value="%size_max%"/>
      <var name="NAME" value="%name%"/>
      <var name="VIP" value="%vip%"/>
      <var name="VIP6" value="%vip6%"/>
      <var name="MAC" value="%mac%"/>
      <var name="MACHINE_LINK" value="%link%"/>
      <var name="ADDRESS" value="%address%"/>
      <var name="INTERFACE" value="%interface%"/>
      <var name="SERVICE_PORTS" value="%ports%"/>
      <var name="UDP_PORTS" value="%udp_ports%"/>
      <var name="SSH_PORT" value="%ssh_port%"/>
      <var name="SHUTDOWN_TIMEOUT" value="%shutdown_timeout%"/>
      <!-- common variables except standby_sync watch ignore -->
      <var name="PATH_WATCH" value="off"/>
    </user>
    <errd polltimer="10s">
      <proc name="machine-%name%" service="yes" class="prim" action="noaction"/>
    </errd>
    <check>
      <command ident="machine" when="prim" exec="built-in" arg="machine" interval="3s" timeout="30s" failures="2"/>
      <command ident="services" when="prim" exec="built-in" arg="services" action="noaction" timeout="30s" failures="2"/>
    </check>
  </service>
</safe>
