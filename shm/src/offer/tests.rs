//! The states of an entry, in one thread.

use super::*;

#[test]
fn a_block_that_a_dead_evictor_may_have_emptied_never_returns_as_a_whole_one() {
    let words = std::array::from_fn(|_| AtomicU64::new(0));
    let entry = Entry(&words);
    let claim = |evictor| {
        let offer = entry.read::<Full>().expect("an offer");
        assert!(entry.claim::<Full>(&offer, evictor));
        offer
    };
    entry.offer_spare::<Full>(None);
    claim(1);
    entry.finish::<Full>(&claim(2), false);
    assert_eq!(entry.take_back::<Full>(), TakenBack::Claimed);
    let offer = claim(3);
    assert_eq!(offer.evictor(), Some(1));
    entry.finish::<Full>(&offer, true);
    assert_eq!(entry.take_back::<Full>(), TakenBack::Empty);
}
