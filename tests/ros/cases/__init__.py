"""rclpy nodes on one computer. The name of each case states the behaviour that it shows."""
from support.case import Suite

SUITE = Suite(cores=0.65, folder="cases", mounts_shm=True)
