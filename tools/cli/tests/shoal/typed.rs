//! What users type: input beyond a limit is refused at once, and advice repeats their words as a shell reads them.

use crate::peer::Root;
use shoal_test_support::TempDir;
use std::process::Output;

fn printed(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}

#[test]
fn a_huge_configuration_file_is_refused_with_the_limit() {
    let (root, folder) = (Root::new(), TempDir::in_shared_memory());
    let path = folder.join("huge.toml");
    std::fs::File::create(&path).and_then(|file| file.set_len(64 << 20)).expect("a sparse file");
    let check = root.shoal(&["doctor", "--expect", path.to_str().expect("UTF-8")]);
    let echo = root.command("0", &["echo", "/scan"]).env("SHOAL_CONFIG", &path).output().expect("shoal starts");
    for output in [check, echo] {
        assert!(!output.status.success() && printed(&output).contains("more than 1048576 bytes"), "{output:?}");
    }
}

#[test]
fn echo_does_not_wait_for_a_name_that_no_publisher_can_have() {
    let output = Root::new().shoal(&["echo", &"/a".repeat(124), "--timeout", "30"]);
    assert!(printed(&output).contains("247"), "{output:?}");
}

#[test]
fn advice_quotes_the_words_of_a_command() {
    let root = Root::new();
    for (arguments, advice) in [
        (&["bag", "info", "run 1; (copy)"][..], "shoal info 'run 1; (copy)'"),
        (&["param", "set", "/a", "b", "[1, 2]"], "ros2 param set /a b '[1, 2]'"),
        (&["bag", "play", "drive", "--rate=2"], "shoal play drive --rate=2"),
    ] {
        let output = root.shoal(arguments);
        assert!(printed(&output).contains(advice), "{output:?}");
    }
}
