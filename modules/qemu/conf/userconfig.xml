<!DOCTYPE safe>
<safe>
  <parameter name="vip" type="address" default="" description="virtual IP; not needed behind a load balancer"/>
  <parameter name="name" type="name" default="%module%" description="machine name"/>
  <parameter name="data" type="directory" default="/srv/%name%" description="data directory"/>
  <parameter name="format" type="text" choices="qcow2,raw" default="qcow2" description="image format"/>
  <parameter name="disk" type="name" default="disk.%format%" description="image file in the data directory"/>
  <parameter name="memory" type="integer" default="2048" description="memory in MiB"/>
  <parameter name="cpus" type="integer" default="2" description="virtual CPUs"/>
  <parameter name="accelerator" type="text" choices="kvm,tcg" default="kvm" description="tcg emulates the CPU"/>
  <parameter name="bridge" type="name" default="" description="host bridge; without one, the guest is behind NAT"/>
  <parameter name="ports" type="port" list="yes" default="" description="with NAT: TCP ports forwarded to the guest"/>
  <parameter name="ready_command" type="text" default="" description="command on the node that succeeds if the guest answers; replaces the check of the forwarded ports"/>
  <parameter name="shutdown_timeout" type="duration" default="2m" description="time allowed for an ACPI shutdown"/>
  <parameter name="options" type="text" default="" description="more options for QEMU"/>
  <parameter name="start_timeout" type="duration" default="10m" description="time allowed for a start, including crash recovery"/>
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
      <replicated dir="%data%"/>
    </rfs>
    <user starttimeout="%start_timeout%" startfailure="stopstart">
      <var name="SERVICES" value="vm-%name%"/>
      <var name="NAME" value="%name%"/>
      <var name="DATA" value="%data%"/>
      <var name="FORMAT" value="%format%"/>
      <var name="DISK" value="%disk%"/>
      <var name="MEMORY" value="%memory%"/>
      <var name="CPUS" value="%cpus%"/>
      <var name="ACCELERATOR" value="%accelerator%"/>
      <var name="BRIDGE" value="%bridge%"/>
      <var name="PORTS" value="%ports%"/>
      <var name="READY_COMMAND" value="%ready_command%"/>
      <var name="SHUTDOWN_TIMEOUT" value="%shutdown_timeout%"/>
      <var name="OPTIONS" value="%options%"/>
      <var name="SERVICE_PORTS" value="%ports%"/>
      <!-- common variables -->
    </user>
    <errd polltimer="5s">
      <proc name="vm-%name%" service="yes" class="prim" action="restart"/>
    </errd>
    <check>
      <tcp each="ports" ident="port_%ports%" when="prim"><to addr="127.0.0.1" port="%ports%"/></tcp>
      <command ident="guest" when="prim" exec="checker.sh" action="noaction" timeout="15s"/>
    </check>
  </service>
</safe>
