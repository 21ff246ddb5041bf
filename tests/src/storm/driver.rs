//! The driver: it forks all other processes, kills victims and counts.

use super::audit::Audit;
use super::board::{Board, Fault, SLOTS, Slot, observe};
use super::plan::{Options, Plan};
use super::report::KillCounts;
use super::survivors::SURVIVORS;
use super::talk::{PATIENCE, Talker};
use super::victims::{VICTIMS, VictimProcess, lonely_domain};
use crate::{points, process};
use indicatif::{ProgressBar, ProgressStyle};
use nix::sys::signal::Signal;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;
use shoal_test_support::{DOCKER_SHM, Rng, slowed, system_v_segments};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// How many victims run at a time.
const AT_A_TIME: usize = 6;
/// How many victims are stopped at a time.
const STOPPED: usize = 4;
/// How often the driver checks its victims.
const TICK: Duration = Duration::from_micros(200);

/// A victim that is running, or some of whose messages have not arrived yet.
struct Running {
    plan: Plan,
    pid: Pid,
    born: Instant,
    state: State,
}

#[derive(Clone, Copy)]
enum State {
    Alive,
    /// Stopped until this time.
    Stopped(Instant),
    /// SIGKILL was sent at this time.
    Killed(Instant),
    /// Dead since this time. Its messages may still be on their way.
    Dead(Instant),
}

/// After this many kills, the new segments change between files and System V memory.
const KILLS_PER_PHASE: u64 = 40;

struct Driver {
    board: &'static Board,
    points: &'static [String],
    options: Options,
    root: PathBuf,
    namespaces: bool,
    random: Rng,
    survivors: Vec<Pid>,
    running: Vec<Option<Running>>,
    next_turn: u64,
    /// How many victims have started. The first victims are not killed: they show which crash points each kind of
    /// victim reaches.
    explored: usize,
    counts: KillCounts,
}

/// Runs a storm in this process, which must have a single thread. `namespaces` says that it may create namespaces, and
/// is the first process of a container with default settings. Returns whether there was no fault.
pub fn run(options: Options, root: &Path, namespaces: bool) -> bool {
    let mut points = points::crash_points();
    points.retain(|point| namespaces || !point.starts_with("system_v."));
    let points: &'static [String] = points.leak();
    let mut driver = Driver {
        board: process::shared(),
        points,
        options,
        root: root.to_owned(),
        namespaces,
        random: Rng::with_seed(options.seed),
        survivors: Vec::new(),
        running: (0..SLOTS).map(|_| None).collect(),
        next_turn: 10,
        explored: 0,
        counts: KillCounts::new(points.len(), VICTIMS.len()),
    };
    driver.weather();
    driver.counts.print(options, points, driver.board)
}

impl Driver {
    fn weather(&mut self) {
        self.start_survivors();
        if !self.rounds(50) {
            return;
        }
        let before = self.audit_until(|_| true);
        self.storm();
        // Survivors and new contexts remove what victims have left. This may take some more rounds.
        let after = self.audit_until(|now| now.is_like(&before));
        self.counts.compare(self.board, before, after);
        self.stop_survivors();
        self.visit_lonely_domains();
        self.counts.left(self.board, &self.root);
        for segment in if self.namespaces { system_v_segments() } else { Vec::new() } {
            self.board.fault(Fault::Leftover, format_args!("{segment:?} is left behind"));
        }
    }

    fn start_survivors(&mut self) {
        for (index, (name, role, nested)) in SURVIVORS.into_iter().enumerate() {
            let board = self.board;
            let body = || {
                process::die_with_parent();
                role(Talker { board, name }, index);
                board.left.fetch_or(1 << index, Ordering::AcqRel);
                0
            };
            let child = if nested && self.namespaces {
                process::fork_nested(|_| process::die_with_parent(), body)
            } else {
                process::fork_into(body)
            };
            self.survivors.push(child.expect("a process for a survivor"));
        }
    }

    /// Waits until each survivor has made `count` more rounds. Returns false if one makes no progress.
    fn rounds(&self, count: u64) -> bool {
        let now = || SURVIVORS.iter().zip(&self.board.rounds).map(|(_, rounds)| rounds.load(Ordering::Acquire));
        let goals: Vec<u64> = now().map(|rounds| rounds + count).collect();
        let (mut last, mut moved) = (now().sum::<u64>(), Instant::now());
        while now().zip(&goals).any(|(rounds, goal)| rounds < *goal) {
            let sum = now().sum();
            if sum != last {
                last = sum;
                moved = Instant::now();
            }
            if moved.elapsed() > slowed(PATIENCE) || self.board.left.load(Ordering::Acquire) != 0 {
                self.board.fault(
                    Fault::Hang,
                    format_args!("the survivors make no progress; rounds: {:?}", now().collect::<Vec<_>>()),
                );
                return false;
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        true
    }

    fn storm(&mut self) {
        let style = ProgressStyle::with_template("{wide_bar} {pos}/{len} kills, {per_sec}, {msg}");
        let bar =
            ProgressBar::new(self.options.kills).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
        let (mut last, mut moved) = (0, Instant::now());
        while self.counts.kills() < self.options.kills || self.running.iter().any(Option::is_some) {
            if self.counts.kills() < self.options.kills {
                self.fill();
            }
            self.set_crowded((self.counts.kills() / KILLS_PER_PHASE).is_multiple_of(2));
            std::thread::sleep(TICK);
            self.collect_statuses();
            for slot in 0..SLOTS {
                self.check_victim(slot);
            }
            bar.set_position(self.counts.kills());
            bar.set_message(format!("{} rounds by the talker", self.board.rounds[0].load(Ordering::Relaxed)));
            let rounds = self.board.rounds[0].load(Ordering::Acquire);
            if rounds != last {
                last = rounds;
                moved = Instant::now();
            }
            if moved.elapsed() > slowed(PATIENCE) * 2 || self.board.left.load(Ordering::Acquire) != 0 {
                self.board.fault(Fault::Hang, "the talker makes no progress");
                break;
            }
        }
        bar.finish();
        self.set_crowded(false);
        for victim in self.running.iter().flatten() {
            process::signal(victim.pid, Signal::SIGKILL);
        }
    }

    /// Lets another program take so much of the container's `/dev/shm` that all new segments are in System V memory.
    fn set_crowded(&self, is_crowded: bool) {
        let path = self.root.join("other-program");
        if !self.namespaces || is_crowded == path.exists() {
            return;
        }
        if !is_crowded {
            return std::fs::remove_file(path).expect("it is ours");
        }
        let file = std::fs::File::create(path).expect("a file");
        let free = shoal_shm::segment::space(&file).map_or(0, |space| space.free);
        let len = free.saturating_sub(DOCKER_SHM as u64 / 5).max(1);
        nix::fcntl::posix_fallocate(&file, 0, len.cast_signed()).expect("there is room");
    }

    /// Starts victims in free slots.
    fn fill(&mut self) {
        let stopped = |victim: &&Running| matches!(victim.state, State::Stopped(_));
        let mut active = self.running.iter().flatten().filter(|victim| !stopped(victim)).count();
        let waiting = self.running.iter().flatten().filter(stopped).count();
        for slot in 0..SLOTS {
            if active >= AT_A_TIME {
                break;
            }
            if self.running[slot].is_none() {
                let landed = &self.counts.landed;
                let plan = if self.explored < VICTIMS.len() {
                    Plan::explore(self.explored)
                } else {
                    Plan::draw(&mut self.random, self.board, landed, self.namespaces, waiting < STOPPED)
                };
                self.explored += 1;
                self.running[slot] = Some(self.start(slot, plan));
                active += 1;
            }
        }
    }

    fn start(&mut self, index: usize, plan: Plan) -> Running {
        self.next_turn += 1;
        let (board, points, seed) = (self.board, self.points, self.options.seed);
        let slot: &'static Slot = &board.slots[index];
        plan.write(slot);
        slot.begin(self.next_turn * SLOTS as u64 + index as u64);
        let (name, role) = VICTIMS[plan.kind];
        let body = || {
            process::die_with_parent();
            observe(board, slot, points);
            role(&VictimProcess::new(board, slot, name, seed));
            0
        };
        if self.namespaces {
            // The kernel then takes the lowest free PID above 200, so that PIDs are reused often.
            let _ = std::fs::write("/proc/sys/kernel/ns_last_pid", "200");
        }
        let pid = if plan.nested {
            process::fork_nested(|init| slot.pid.store(init.as_raw() as u32, Ordering::Release), body)
        } else {
            process::fork_into(body)
        };
        Running { plan, pid: pid.expect("a process for a victim"), born: Instant::now(), state: State::Alive }
    }

    /// Records which victims have died or stopped.
    fn collect_statuses(&mut self) {
        let flags = WaitPidFlag::WNOHANG | WaitPidFlag::WUNTRACED;
        while let Ok(status) = waitpid(Pid::from_raw(-1), Some(flags)) {
            let Some(pid) = status.pid() else { return };
            let of_pid =
                |victim: &Option<Running>| victim.as_ref().is_some_and(|victim| victim.pid == pid && !victim.is_dead());
            // Any other process is a child that a victim has left, or a survivor. `stop_survivors` checks those.
            let Some(slot) = self.running.iter().position(of_pid) else { continue };
            match status {
                WaitStatus::Stopped(..) => self.note_stop(slot),
                WaitStatus::Signaled(_, Signal::SIGKILL, _) => self.note_death(slot, true),
                WaitStatus::Exited(_, 137) => self.note_death(slot, true),
                WaitStatus::Exited(_, 0) => self.note_death(slot, false),
                other => {
                    let kind = self.running[slot].as_ref().map(|victim| VICTIMS[victim.plan.kind].0);
                    self.board.fault(Fault::Failed, format_args!("a victim ({kind:?}) ended with {other:?}"));
                    self.note_death(slot, false);
                }
            }
        }
    }

    fn note_stop(&mut self, slot: usize) {
        let Some(victim) = &mut self.running[slot] else { return };
        self.counts.stops += 1;
        victim.state = State::Stopped(Instant::now() + victim.plan.stopped.unwrap_or_default());
    }

    fn note_death(&mut self, slot: usize, killed: bool) {
        let Some(victim) = &mut self.running[slot] else { return };
        victim.state = State::Dead(Instant::now());
        let board = &self.board.slots[slot];
        let landed =
            (board.landed.load(Ordering::Acquire) == 1).then(|| victim.plan.point.map(|(point, _)| point)).flatten();
        // A victim that stopped at its crash point and then continued has died elsewhere.
        let landed = landed.filter(|_| victim.plan.stopped.is_none() || !victim.plan.continued);
        self.counts.death(killed, landed, victim.plan.kind, victim.plan.nested);
    }

    /// Stops, continues or kills a victim if it is time.
    fn check_victim(&mut self, index: usize) {
        let Some(victim) = &mut self.running[index] else { return };
        let (now, slot) = (Instant::now(), &self.board.slots[index]);
        let pid = match slot.pid.load(Ordering::Acquire) {
            0 => victim.pid,
            init => Pid::from_raw(init as i32),
        };
        match victim.state {
            State::Alive if now - victim.born >= victim.plan.after && (!victim.plan.nested || pid != victim.pid) => {
                if victim.plan.stopped.is_some() && victim.plan.point.is_none() {
                    process::signal(pid, Signal::SIGSTOP);
                    // `note_stop` will see that the victim has stopped. Do not stop the victim again.
                    victim.plan.after = Duration::MAX;
                } else {
                    process::signal(pid, Signal::SIGKILL);
                    victim.state = State::Killed(now);
                }
            }
            State::Stopped(until) if now >= until => {
                let continued = victim.plan.continued;
                process::signal(pid, if continued { Signal::SIGCONT } else { Signal::SIGKILL });
                victim.state = if continued { State::Alive } else { State::Killed(now) };
                victim.plan.stopped = victim.plan.stopped.filter(|_| !continued);
                victim.plan.after = (now - victim.born) + Duration::from_millis(20);
            }
            State::Killed(since) if now - since > slowed(PATIENCE) => {
                self.board.fault(Fault::Hang, format_args!("a killed process does not die: {:?}", victim.plan));
                self.running[index] = None;
            }
            State::Dead(since) => self.settle(index, since),
            _ => {}
        }
    }

    /// Frees a dead victim's slot as soon as all of its messages have arrived.
    fn settle(&mut self, index: usize, since: Instant) {
        let slot = &self.board.slots[index];
        let (sent, got) = (slot.sent.load(Ordering::Acquire), slot.got());
        let Some(victim) = &self.running[index] else { return };
        let (name, _) = VICTIMS[victim.plan.kind];
        // These two kinds check their messages themselves.
        let is_heard = !matches!(name, "client" | "lonely");
        if is_heard && got < sent {
            if since.elapsed() < slowed(PATIENCE) {
                return;
            }
            let last = self.points.get(slot.last.load(Ordering::Relaxed) as usize);
            self.board.fault(
                Fault::Lost,
                format_args!("a {name} sent {sent} messages, {got} arrived; {last:?}, {:?}", victim.plan),
            );
        }
        self.running[index] = None;
    }

    /// Counts the contents of the domain in another process.
    fn audit(&self) -> Audit {
        let (board, root) = (self.board, self.root.clone());
        let child = process::fork_into(|| {
            Audit::of_domain(&root).write(board);
            0
        });
        if !matches!(child.and_then(|child| waitpid(child, None)), Ok(WaitStatus::Exited(_, 0))) {
            self.board.fault(Fault::Failed, "the audit of the domain failed");
        }
        Audit::read(self.board)
    }

    /// Repeats the audit until `good` accepts the result, or the time is up.
    fn audit_until(&self, good: impl Fn(&Audit) -> bool) -> Audit {
        let start = Instant::now();
        self.board.quiet.store(1, Ordering::Release);
        let found = loop {
            self.rounds(20);
            let found = self.audit();
            if good(&found) || start.elapsed() > slowed(PATIENCE) {
                break found;
            }
        };
        self.board.quiet.store(0, Ordering::Release);
        found
    }

    fn stop_survivors(&mut self) {
        self.board.over.store(1, Ordering::Release);
        let start = Instant::now();
        for (pid, (name, ..)) in std::mem::take(&mut self.survivors).into_iter().zip(SURVIVORS) {
            loop {
                match waitpid(pid, Some(WaitPidFlag::WNOHANG)) {
                    Ok(WaitStatus::StillAlive) if start.elapsed() < slowed(PATIENCE) * 2 => {
                        std::thread::sleep(Duration::from_millis(1));
                    }
                    Ok(WaitStatus::StillAlive) => {
                        self.board.fault(Fault::Hang, format_args!("the {name} does not end"));
                        process::signal(pid, Signal::SIGKILL);
                        break;
                    }
                    Ok(WaitStatus::Exited(_, 0)) => break,
                    other => break self.board.fault(Fault::Failed, format_args!("the {name} ended with {other:?}")),
                }
            }
        }
    }

    /// Joins and leaves each domain that a victim had for itself. This must succeed and remove all files there.
    fn visit_lonely_domains(&self) {
        for slot in 0..SLOTS {
            let board = self.board;
            let child = process::fork_into(|| {
                drop(
                    Talker { board, name: "visitor" }
                        .ok("join after a lonely victim", super::talk::join(lonely_domain(slot))),
                );
                0
            });
            let end = child.and_then(|child| waitpid(child, None));
            if !matches!(end, Ok(WaitStatus::Exited(_, 0))) {
                board.fault(
                    Fault::Failed,
                    format_args!("a process that joined after lonely victims ended with {end:?}"),
                );
            }
        }
    }
}

impl Running {
    fn is_dead(&self) -> bool {
        matches!(self.state, State::Dead(_))
    }
}
