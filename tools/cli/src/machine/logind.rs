//! Finds out whether systemd-logind will remove this user's files from /dev/shm. With `RemoveIPC` it does so when the
//! user's last session ends, even if nodes are still running.

use std::collections::BTreeMap;
use std::fs::{read, read_dir, read_to_string};
use std::path::Path;

/// Where systemd looks for settings, with increasing priority.
const PLACES: [&str; 4] = ["usr/lib", "usr/local/lib", "run", "etc"];

/// Whether logind will remove this user's files; `None` without systemd, and for system users, whom logind ignores.
/// `system` is the root directory.
pub fn removes_files_of(system: &Path, uid: u32, name: &str) -> Option<bool> {
    // systemd makes this directory when it boots the machine.
    if !system.join("run/systemd/system").exists() || uid <= last_system_user(system) {
        return None;
    }
    let lingers = system.join("var/lib/systemd/linger").join(name).exists();
    Some(!lingers && remove_ipc(&configuration(system)).unwrap_or(true))
}

/// The highest user ID that logind takes for a system user.
fn last_system_user(system: &Path) -> u32 {
    let text = read_to_string(system.join("etc/login.defs")).unwrap_or_default();
    let value = |line: &str| line.trim().strip_prefix("SYS_UID_MAX")?.trim().parse().ok();
    text.lines().find_map(value).unwrap_or(999)
}

/// The text of all settings: the main file, then the files in `logind.conf.d`, sorted by name across all directories.
fn configuration(system: &Path) -> String {
    let main = PLACES.iter().rev().map(|place| system.join(place).join("systemd/logind.conf"));
    let mut others = BTreeMap::new();
    for place in PLACES {
        let entries = read_dir(system.join(place).join("systemd/logind.conf.d")).into_iter().flatten().flatten();
        let settings = entries.filter(|entry| entry.path().extension().is_some_and(|extension| extension == "conf"));
        others.extend(settings.map(|entry| (entry.file_name(), entry.path())));
    }
    let files = main.into_iter().find(|file| file.exists()).into_iter().chain(others.into_values());
    let texts = files.filter_map(|file| read(file).ok().map(String::from_utf8_lossy_owned));
    texts.collect::<Vec<_>>().join("\n")
}

/// The value of the last valid `RemoveIPC=`. systemd ignores invalid values.
fn remove_ipc(text: &str) -> Option<bool> {
    let settings = text.lines().filter_map(|line| line.split_once('='));
    let values = settings.filter(|(key, _)| key.trim() == "RemoveIPC").map(|(_, value)| value.trim().to_lowercase());
    let mut answers = values.filter_map(|value| match value.as_str() {
        "1" | "yes" | "y" | "true" | "t" | "on" => Some(true),
        "0" | "no" | "n" | "false" | "f" | "off" => Some(false),
        _ => None,
    });
    answers.next_back()
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_support::Machine;

    #[test]
    fn the_last_setting_counts_and_comments_do_not() {
        assert_eq!(remove_ipc("#RemoveIPC=yes\n[Login]\n"), None);
        assert_eq!(remove_ipc("RemoveIPC=yes\n RemoveIPC = no\n"), Some(false));
        assert_eq!(remove_ipc("RemoveIPC=True\nRemoveIPC=\nRemoveIPC=maybe\n"), Some(true));
    }

    #[test]
    fn a_user_with_a_login_loses_files_by_default() {
        let system = Machine::with_files(&[("run/systemd/system/any", "")]);
        assert_eq!(removes_files_of(system.root(), 1000, "robot"), Some(true));
        assert_eq!(removes_files_of(system.root(), 999, "ros"), None, "a system user");
        system.write("var/lib/systemd/linger/robot", "");
        assert_eq!(removes_files_of(system.root(), 1000, "robot"), Some(false), "a lingering user");
        assert_eq!(removes_files_of(system.root(), 1001, "other"), Some(true));
        system.write("etc/login.defs", "# SYS_UID_MAX 1\nSYS_UID_MAX\t\t1001\n");
        assert_eq!(removes_files_of(system.root(), 1001, "other"), None);
        assert_eq!(removes_files_of(Machine::with_files(&[]).root(), 1000, "robot"), None, "no systemd");
    }

    #[test]
    fn the_last_file_by_name_counts_and_etc_hides_its_namesake() {
        let system = Machine::with_files(&[
            ("run/systemd/system/any", ""),
            ("etc/systemd/logind.conf", "[Login]\nRemoveIPC=no\n"),
            ("etc/systemd/logind.conf.d/10-ours.conf", "RemoveIPC=no\n"),
            ("usr/lib/systemd/logind.conf.d/90-theirs.conf", "RemoveIPC=yes\n"),
        ]);
        assert_eq!(removes_files_of(system.root(), 1000, "robot"), Some(true));
        system.write("etc/systemd/logind.conf.d/90-theirs.conf", "RemoveIPC=no\n");
        assert_eq!(removes_files_of(system.root(), 1000, "robot"), Some(false));
    }
}
