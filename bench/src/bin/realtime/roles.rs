//! The processes of a run. Each process that succeeds prints its [`Measured`] as one line of JSON.

use std::sync::Arc;
use std::sync::mpsc::channel;
use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use serde::{Deserialize, Serialize};
use shoal_bench::rmw_api::{Context, Session};
use shoal_bench_harness::clock::{now, sleep_until};
use shoal_bench_harness::histogram::Times;

use crate::bare::Channels;
use crate::link::{Controller, Plant, answer_trigger};
use crate::load::{self, CAMERAS};
use crate::meter::{Costs, Meter};
use crate::plan::{MS, Plan};
use crate::threads::{self, with_raised_middleware};

/// The priority of the controller and of the plant.
const PRIORITY: i32 = 80;

/// The priority of the worker. The controller preempts it as soon as the worker has woken the controller.
const WORKER_PRIORITY: i32 = 70;

/// How long after the end of the run the kernel ends a process that is still there.
const KILL_DELAY: Duration = Duration::from_secs(20);

/// How many cycles of the warm-up must have succeeded.
const MIN_WARM_UP_CYCLES: u64 = 100;

#[derive(Clone, Copy, clap::ValueEnum)]
pub enum Role {
    /// The loop, the worker that answers its guard condition, and a load in the same context.
    Controller,
    /// Answers the loop's messages and requests.
    Plant,
    /// A second load.
    Load,
    /// Joins the loop's topics, and is killed.
    Peer,
}

/// Percentiles of a time, in µs.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub struct Percentiles {
    pub p50: f64,
    pub p999: f64,
    pub max: f64,
}

#[derive(Default, Serialize, Deserialize)]
pub struct Measured {
    pub cycles: u64,
    /// Cycles in which an answer did not come in time.
    pub unanswered: u64,
    /// From the wake-up of the loop to the end of its cycle.
    pub cycle: Percentiles,
    pub costs: Costs,
    /// Periods in which no cycle began, because the loop was late.
    pub missed: u64,
    /// How many threads of the RMW got a real-time priority.
    pub raised_threads: usize,
}

pub fn run_role(role: Role, plan: &str) -> Result<()> {
    let plan: &Plan = &serde_json::from_str(plan)?;
    threads::limit_lifetime(Duration::from_nanos(plan.until.saturating_sub(now())) + KILL_DELAY)?;
    let measured = match role {
        Role::Controller => {
            let (measured, raised_threads) = with_raised_middleware(plan, || controller(plan))?;
            Measured { raised_threads, ..measured }
        }
        Role::Plant => {
            let (costs, raised_threads) = with_raised_middleware(plan, || plant(plan))?;
            Measured { costs, raised_threads, ..Measured::default() }
        }
        Role::Load => load::run(plan, &plan.context()?, [CAMERAS[1], CAMERAS[0]]).map(|()| Measured::default())?,
        Role::Peer => load::peer(plan).map(|()| Measured::default())?,
    };
    println!("{}", serde_json::to_string(&measured)?);
    Ok(())
}

fn controller(plan: &Plan) -> Result<Measured> {
    threads::lock_memory()?;
    let context = plan.context()?;
    std::thread::scope(|scope| {
        let load = threads::spawn(scope, || load::run(plan, &context, CAMERAS));
        let measured = if plan.is_bare { bare_loop(plan) } else { rmw_loop(plan, &context) };
        load.join().map_err(|_| anyhow!("the load has panicked"))?.and(measured)
    })
}

fn bare_loop(plan: &Plan) -> Result<Measured> {
    let channels = Channels::open()?;
    let answer = || {
        channels.worker.answer();
        Ok(())
    };
    with_worker(|| respond(plan, WORKER_PRIORITY, answer), || control(plan, || Ok(channels.cycle())))
}

fn rmw_loop(plan: &Plan, context: &Arc<Context>) -> Result<Measured> {
    let session = Session::in_context(context, "controller")?;
    let mut guarded = Session::in_context(context, "controller_guard")?;
    let own_guard = guarded.guard()?;
    let (send_guard, workers_guard) = channel();
    let (loop_runs, loop_ended) = channel::<()>();
    let worker = move || {
        let mut session = Session::in_context(context, "worker")?;
        send_guard.send(session.guard()?).map_err(|_| anyhow!("the loop has ended"))?;
        let costs = respond(plan, WORKER_PRIORITY, || answer_trigger(&session, own_guard));
        // The session's guard condition has to stay for as long as the loop may trigger it.
        let _ = loop_ended.recv();
        costs
    };
    with_worker(worker, || {
        let _runs = loop_runs;
        let mut controller = Controller::new(&session, &guarded, workers_guard.recv()?)?;
        control(plan, || controller.cycle())
    })
}

/// Runs the loop in this thread and the worker in another, and adds up their costs.
fn with_worker(
    worker: impl FnOnce() -> Result<Costs> + Send,
    control: impl FnOnce() -> Result<Measured>,
) -> Result<Measured> {
    std::thread::scope(|scope| {
        let (worker, measured) = (threads::spawn(scope, worker), control()?);
        let costs = measured.costs.plus(worker.join().map_err(|_| anyhow!("the worker has panicked"))??);
        Ok(Measured { costs, ..measured })
    })
}

fn plant(plan: &Plan) -> Result<Costs> {
    threads::lock_memory()?;
    if plan.is_bare {
        let channels = Channels::open()?;
        return respond(plan, PRIORITY, || {
            channels.plant.answer();
            Ok(())
        });
    }
    let session = Session::in_context(&plan.context()?, "plant")?;
    let mut plant = Plant::new(&session)?;
    respond(plan, PRIORITY, || plant.answer())
}

/// Runs a cycle every millisecond. After a longer cycle, the loop skips the periods that it has missed.
fn control(plan: &Plan, mut cycle: impl FnMut() -> Result<bool>) -> Result<Measured> {
    let mut times = Times::default();
    let (mut meter, mut warm, mut unanswered) = (Meter::new(plan)?, 0, 0);
    threads::become_real_time(PRIORITY, plan.cpu)?;
    while now() < plan.until {
        let is_counting = meter.is_counting()?;
        sleep_until(now().next_multiple_of(MS));
        let (start, is_answered) = (now(), cycle()?);
        if is_counting {
            times.add(now() - start);
            unanswered += u64::from(!is_answered);
        } else {
            warm += u64::from(is_answered);
        }
    }
    // Subtract the loop's own sleep, which is one system call per cycle.
    let costs = meter.finish(times.count())?;
    if warm < MIN_WARM_UP_CYCLES {
        bail!("only {warm} cycles succeeded during the warm-up: give it more time with --warm-up");
    }
    // The cycle that the loop was waiting for when the warm-up ended is not counted, but one after the end is.
    let missed = ((plan.until - plan.from) / MS).saturating_sub(times.count());
    let cycle = Percentiles { p50: times.micros(0.5), p999: times.micros(0.999), max: times.micros(1.0) };
    Ok(Measured { cycles: times.count(), unanswered, cycle, costs, missed, raised_threads: 0 })
}

/// Answers the loop at a real-time priority, until the run ends.
fn respond(plan: &Plan, priority: i32, mut answer: impl FnMut() -> Result<()>) -> Result<Costs> {
    let mut meter = Meter::new(plan)?;
    threads::become_real_time(priority, plan.cpu)?;
    while now() < plan.until {
        meter.is_counting()?;
        answer()?;
    }
    // The other processes exit after this point, and their exit must not be measured.
    let costs = meter.finish(0)?;
    while plan.is_running() {
        answer()?;
    }
    Ok(costs)
}
