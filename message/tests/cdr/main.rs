//! Tests of the plans, without ROS.

mod buffers;
mod cases;
mod in_place;
mod positions;
mod random;
mod reference;
mod strategy;

use shoal_test_fixtures as common;
