//! The four ways across the bridge.

use crate::calls::Calls;
use crate::inward::Inward;
use crate::outward::Outward;
use crate::requests::Requests;

pub(crate) struct Routes {
    pub(crate) outward: Outward,
    pub(crate) inward: Inward,
    pub(crate) requests: Requests,
    pub(crate) calls: Calls,
}
