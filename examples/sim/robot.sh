#!/bin/sh
# A cart-pole in closed loop: `shoal sim -- examples/sim/robot.sh BAG [SECONDS]`. Fails if the pole falls.
here=$(dirname "$0")
shoal record --quiet -o "$1" /joint_states /force /goal &
python3 "$here/controller.py" &
python3 "$here/planner.py" &
# When the script ends, shoal sim stops the other processes, and the recorder closes the bag.
python3 "$here/plant.py" "${2:-10}"
