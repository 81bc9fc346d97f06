<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>raftd</short>
  <description>The port on which the members of a raftd cluster connect to each other. Without mutual TLS, open it only to the members.</description>
  <port protocol="tcp" port="7400"/>
</service>
