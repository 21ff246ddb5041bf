//! Compares the skipped tests of a run with `.ci/allowed-skips.txt`.

use crate::counts::{Counts, Skip};

const LIST: &str = include_str!("../../.ci/allowed-skips.txt");

/// Counts each skipped test that the list does not allow as failed.
pub fn enforce(counts: &mut Counts) {
    let (allowed, others): (Vec<Skip>, Vec<Skip>) = counts.skipped.drain(..).partition(|skip| allows(LIST, skip));
    counts.skipped = allowed;
    for skip in others {
        let line = format!("{} | {} | {}", skip.stage, skip.test, skip.why);
        *counts += Counts::failure(format!("skipped, and not in .ci/allowed-skips.txt: {line}"));
    }
}

fn entries(list: &str) -> impl Iterator<Item = Vec<&str>> {
    list.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(|line| line.splitn(3, " | ").collect())
}

fn allows(list: &str, skip: &Skip) -> bool {
    entries(list).any(|entry| {
        let [stages, test, why] = entry[..] else { return false };
        let is_test = test.strip_suffix('*').map_or(skip.test == test, |start| skip.test.starts_with(start));
        is_test && skip.why == why && stages.split(' ').any(|stage| stage == skip.stage)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stages::STAGES;

    fn skip(stage: &str, test: &str, why: &str) -> Skip {
        Skip { stage: stage.into(), test: test.into(), why: why.into() }
    }

    #[test]
    fn the_stage_the_test_and_the_reason_all_have_to_be_listed() {
        let list = "# a | b | c\none two | first_* | no root\none | second | no root";
        assert!(allows(list, &skip("two", "first_of_many", "no root")));
        assert!(allows(list, &skip("one", "second", "no root")));
        assert!(!allows(list, &skip("two", "second", "no root")));
        assert!(!allows(list, &skip("one", "second_too", "no root")));
        assert!(!allows(list, &skip("one", "second", "no Docker")));
        assert!(!allows(list, &skip("a", "b", "c")));
    }

    #[test]
    fn a_skip_that_is_not_listed_fails_a_strict_run() {
        let test = "the_executors_of_rclcpp_in_lock_step_give_the_same_bag";
        let skips = ["interop", "rclcpp"].map(|stage| skip(stage, test, "this ROS 2 has no rclcpp"));
        let mut counts = Counts { passed: 1, skipped: skips.into(), ..Counts::default() };
        enforce(&mut counts);
        assert_eq!((counts.failed, counts.skipped.len()), (1, 1));
        assert!(counts.close().is_err());
    }

    #[test]
    fn each_entry_names_stages_that_exist_and_each_group_has_a_reason() {
        for entry in entries(LIST) {
            assert_eq!(entry.len(), 3, "{entry:?}");
            assert!(entry[0].split(' ').all(|name| STAGES.iter().any(|stage| stage.name == name)), "{entry:?}");
        }
        assert!(LIST.split("\n\n").all(|group| group.starts_with("# ")));
    }
}
