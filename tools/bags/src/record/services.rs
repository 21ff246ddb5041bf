//! The services of rosbag2's recorder. Each service responds after the recorder has handled the request.

use super::control::Control;
use crate::error::Error;
use crate::services::fields::{Fields, Value};
use crate::services::server::Call;

/// The state that the service handlers use.
pub(super) struct RecorderHandle {
    pub(super) control: Control,
    pub(super) has_snapshots: bool,
}

pub(super) static CALLS: [Call<RecorderHandle>; 7] = [
    Call { name: "pause", obeys: &[], answer: |to, _| to.ask(Control::pause) },
    Call { name: "resume", obeys: &[], answer: |to, _| to.ask(Control::resume) },
    Call { name: "toggle_paused", obeys: &[], answer: |to, _| to.ask(Control::toggle_pause) },
    Call { name: "stop", obeys: &[], answer: RecorderHandle::stop },
    Call {
        name: "is_paused",
        obeys: &[],
        answer: |to, _| Fields::of("paused", Value::Bits(to.control.is_paused().into())),
    },
    Call { name: "snapshot", obeys: &[], answer: RecorderHandle::snapshot },
    Call { name: "split_bagfile", obeys: &[], answer: RecorderHandle::split },
];

impl RecorderHandle {
    fn ask(&self, request: fn(&Control)) -> Fields {
        request(&self.control);
        Fields::outcome(self.control.confirm().map_err(|error| error.to_string()))
    }

    fn stop(&self, _: &Fields) -> Fields {
        self.control.stop();
        match self.control.confirm() {
            Ok(()) | Err(Error::Ended) => Fields::outcome(Ok(())),
            Err(error) => Fields::outcome(Err(error.to_string())),
        }
    }

    fn snapshot(&self, _: &Fields) -> Fields {
        if self.has_snapshots {
            Fields::outcome(self.control.confirmed_snapshot().map_err(|error| error.to_string()))
        } else {
            Fields::outcome(Err("this recorder keeps no snapshot; start it with --snapshot-mode".into()))
        }
    }

    fn split(&self, _: &Fields) -> Fields {
        if self.has_snapshots {
            Fields::outcome(Err("in snapshot mode there is no file to split; ask for a snapshot".into()))
        } else {
            self.ask(Control::split)
        }
    }
}
