//! Nextest does not report why a test is ignored, so a run could not name such a test as skipped.

use shoal_tests::points::{root, sources};

#[test]
fn only_the_roles_of_child_processes_are_ignored() {
    let manifest = std::fs::read_to_string(root().join("Cargo.toml")).expect("the workspace's manifest");
    let members = manifest.split("\nmembers = [").nth(1).and_then(|rest| rest.split(']').next()).expect("its members");
    let mut roles = 0;
    for file in members.split('"').skip(1).step_by(2).flat_map(|member| sources(&root().join(member))) {
        let text = std::fs::read_to_string(&file).expect("a source file");
        for line in text.lines().map(str::trim).filter(|line| line.starts_with("#[ignore")) {
            assert_eq!(line, "#[ignore = \"role\"]", "{}: print `skipped: ` and the reason instead", file.display());
            roles += 1;
        }
    }
    assert!(roles > 0, "no source file was found");
}
