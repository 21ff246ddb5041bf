<?xml version="1.0" encoding="UTF-8"?>
<!-- For the clients of a discovery server. By default, a participant tries only 100 ports to find a free one. -->
<profiles xmlns="http://www.eprosima.com/XMLSchemas/fastRTPS_Profiles">
  <participant profile_name="participant" is_default_profile="true">
    <rtps>
      <builtin><mutation_tries>2000</mutation_tries></builtin>
    </rtps>
  </participant>
</profiles>
