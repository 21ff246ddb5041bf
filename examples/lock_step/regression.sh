#!/bin/sh
# A regression test: plays drive.mcap to the node smoother.py, and compares the node's output with expected.mcap.
#
# usage: regression.sh RESULT [ROS ARGUMENT]...
#   RESULT is the folder of the new bag. To see the test fail: regression.sh /tmp/result -p gain:=0.3
set -eu
here=$(dirname "$0")
result=${1:?name a folder for the new bag}
shift

python3 "$here/smoother.py" --ros-args -p use_sim_time:=true "$@" &
node=$!
trap 'kill $node' EXIT

shoal record --lock-step --output "$result" /smooth &
shoal play "$here/drive.mcap" --lock-step --clock --wait-for smoother shoal_record || { kill $!; exit 1; }
wait $!
shoal diff --times "$here/expected.mcap" "$result"
