//! rmw/rmw.h: GIDs, which identify endpoints.

use shoal_rmw::Gid;

use crate::boundary::{exports, Failure, In, InOut};
use crate::distribution::stored_gid;
use crate::handle::{check_ours, IDENTIFIER};
use crate::sys;

exports! {
    /// Whether two GIDs are equal.
    fn rmw_compare_gids_equal(
        gid1: *const sys::rmw_gid_t,
        gid2: *const sys::rmw_gid_t,
        result: *mut bool,
    ) -> sys::rmw_ret_t = compare;
}

/// Converts a GID to its C struct.
pub(super) fn to_gid(gid: Gid) -> sys::rmw_gid_t {
    sys::rmw_gid_t { implementation_identifier: IDENTIFIER.as_ptr(), data: stored_gid(gid) }
}

fn compare(gid1: In<sys::rmw_gid_t>, gid2: In<sys::rmw_gid_t>, result: InOut<bool>) -> Result<(), Failure> {
    let (one, other) = (gid1.get()?, gid2.get()?);
    result.pointer()?;
    for (gid, name) in [(one, gid1.name()), (other, gid2.name())] {
        // SAFETY: the identifier comes from a struct of the RMW API.
        unsafe { check_ours(gid.implementation_identifier, name) }?;
    }
    result.write(one.data == other.data)
}
