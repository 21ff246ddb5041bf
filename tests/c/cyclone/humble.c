// A program on Cyclone DDS that announces itself as a process of ROS 2 Humble does, for the scene dds-humble.
//
// It answers each line of its input with a line of JSON: how many announcements of others it has got in Humble's form,
// and how many in the newer form, which can crash Humble.
//
// usage: humble DOMAIN
#include <dds/dds.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "types.h"

typedef rmw_dds_common_msg_dds__ParticipantEntitiesInfo_ announcement_t;

static int32_t checked(int32_t result)
{
  if (result < 0) {
    fprintf(stderr, "Cyclone DDS: %s\n", dds_strretcode(result));
    exit(1);
  }
  return result;
}

int main(int argc, char ** argv)
{
  if (argc != 2) {
    return 2;
  }
  setvbuf(stdout, NULL, _IOLBF, 0);
  const dds_entity_t participant = checked(dds_create_participant((dds_domainid_t)atoi(argv[1]), NULL, NULL));
  const dds_entity_t topic = checked(dds_create_topic(
    participant, &rmw_dds_common_msg_dds__ParticipantEntitiesInfo__desc, "ros_discovery_info", NULL, NULL));
  dds_qos_t * qos = dds_create_qos();
  dds_qset_reliability(qos, DDS_RELIABILITY_RELIABLE, DDS_SECS(60));
  dds_qset_history(qos, DDS_HISTORY_KEEP_ALL, 0);
  dds_qset_durability(qos, DDS_DURABILITY_TRANSIENT_LOCAL);
  dds_qset_ignorelocal(qos, DDS_IGNORELOCAL_PARTICIPANT);
  const dds_entity_t reader = checked(dds_create_reader(participant, topic, qos, NULL));
  const dds_entity_t writer = checked(dds_create_writer(participant, topic, qos, NULL));
  dds_delete_qos(qos);

  dds_guid_t guid;
  checked(dds_get_guid(participant, &guid));
  announcement_t announcement = {0};
  memcpy(announcement.gid, guid.v, sizeof announcement.gid);
  checked(dds_write(writer, &announcement));

  int older = 0, newer = 0;
  for (char line[100]; fgets(line, sizeof line, stdin);) {
    void * sample = &announcement;
    dds_sample_info_t info;
    while (checked(dds_take(reader, &sample, &info, 1, 1)) > 0) {
      older += info.valid_data && announcement.words[0] == 0;
      newer += info.valid_data && announcement.words[0] != 0;
    }
    printf("[%d, %d]\n", older, newer);
  }
  checked(dds_delete(participant));
  return 0;
}
