//! Merges the events of several files into one order.

use rustc_hash::{FxHashMap, FxHashSet};
use shakedown_history::internal::CALENDAR;
use shakedown_history::{EventType, Place};

use super::collected::{CollectedEvent, ParsedEvent};
use crate::records::moment;

/// The events of several files, in the order in which they were read.
#[derive(Default)]
pub(crate) struct Joined {
    files: Vec<Vec<JoinedEvent>>,
}

struct JoinedEvent {
    index: Option<u64>,
    time: Option<u64>,
    place: Place,
    parsed: ParsedEvent,
}

/// The number of a file, a place in it, and the problem there.
pub(crate) type WrongInFile = (usize, Place, String);

impl Joined {
    /// Adds an event of the current file.
    pub(crate) fn add(&mut self, index: Option<u64>, parsed: ParsedEvent, place: Place) {
        let time = match &parsed {
            ParsedEvent::Client(event, _) => event.time,
            ParsedEvent::Nemesis(event) => event.time,
        };
        if self.files.is_empty() {
            self.files.push(Vec::new());
        }
        self.files.last_mut().expect("there is a file").push(JoinedEvent { index, time, place, parsed });
    }

    pub(crate) fn begin_next_file(&mut self) {
        self.files.push(Vec::new());
    }

    pub(crate) fn len(&self) -> usize {
        self.files.iter().map(Vec::len).sum()
    }

    /// The memory used, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.files.iter().map(|events| events.capacity() * size_of::<JoinedEvent>()).sum()
    }

    /// True if the lines say nothing about the order of different processes.
    pub(crate) fn has_one_process_per_file(&self) -> bool {
        self.files.iter().all(|events| {
            let mut processes = events.iter().filter_map(|event| match &event.parsed {
                ParsedEvent::Client(client, _) => Some(client.process),
                ParsedEvent::Nemesis(_) => None,
            });
            processes.next().is_none_or(|first| processes.all(|process| process == first))
        })
    }

    /// Merges all events into one order, each with the number of its file. The flag is true if indices gave the order.
    pub(crate) fn into_order(mut self) -> Result<(Vec<(usize, CollectedEvent)>, bool), WrongInFile> {
        // Indices give the order only if each event has one, and no two have the same.
        let mut indices = FxHashSet::default();
        let has_index = self.files.iter().flatten().all(|event| event.index.is_some_and(|index| indices.insert(index)));
        if !has_index {
            self.check_times()?;
            self.separate_processes();
        }

        let moment_of = |event: &JoinedEvent, latest: u64| match (has_index, event.index) {
            (true, Some(index)) => index,
            // Within a file, the order of the lines takes precedence.
            _ => event.time.unwrap_or(latest).max(latest),
        };
        let mut all = Vec::with_capacity(self.len());
        let mut files: Vec<_> = self.files.into_iter().map(|events| (0, events.into_iter().peekable())).collect();

        loop {
            // Of events at the same moment, invocations come first, so that their operations overlap.
            let next = files.iter_mut().enumerate().filter_map(|(file, (latest, events))| {
                let event = events.peek()?;
                let is_completion =
                    matches!(&event.parsed, ParsedEvent::Client(event, _) if event.event_type != EventType::Invoke);
                Some((moment_of(event, *latest), is_completion, file))
            });
            let Some((moment, _, file)) = next.min() else { return Ok((all, has_index)) };

            let (latest, events) = &mut files[file];
            *latest = if has_index { 0 } else { moment };
            if let Some(JoinedEvent { place, parsed, .. }) = events.next() {
                all.push((file, CollectedEvent { index: moment, place, event: parsed }));
            }
        }
    }

    /// Checks that every client event has a timestamp, and that all use the same clock.
    fn check_times(&self) -> Result<(), WrongInFile> {
        let mut first = None;
        for (file, events) in self.files.iter().enumerate() {
            for event in events.iter().filter(|event| matches!(event.parsed, ParsedEvent::Client(..))) {
                first = first.or(event.time);
                check_time(event.time, first).map_err(|problem| (file, event.place, problem.to_owned()))?;
            }
        }
        Ok(())
    }

    /// Renumbers processes if one appears in two files at the same time, because each file then counts its clients from
    /// 0.
    fn separate_processes(&mut self) {
        // For each process, its first and its last time in each file.
        let mut spans: FxHashMap<u32, Vec<(u64, u64)>> = FxHashMap::default();
        for events in &self.files {
            let mut of_file: FxHashMap<u32, (u64, u64)> = FxHashMap::default();
            for event in events {
                if let (ParsedEvent::Client(client, _), Some(time)) = (&event.parsed, event.time) {
                    let span = of_file.entry(client.process).or_insert((time, time));
                    *span = (span.0.min(time), span.1.max(time));
                }
            }
            of_file.into_iter().for_each(|(process, span)| spans.entry(process).or_default().push(span));
        }

        let have_overlap = |spans: &mut Vec<(u64, u64)>| {
            spans.sort_unstable();
            spans.windows(2).any(|pair| pair[1].0 <= pair[0].1)
        };
        if !spans.values_mut().any(have_overlap) {
            return;
        }

        let mut numbers: FxHashMap<(usize, u32), u32> = FxHashMap::default();
        for (file, events) in self.files.iter_mut().enumerate() {
            for event in events {
                if let ParsedEvent::Client(client, _) = &mut event.parsed {
                    let next = numbers.len() as u32;
                    client.process = *numbers.entry((file, client.process)).or_insert(next);
                }
            }
        }
    }
}

/// Checks that a time exists, and has the unit and the origin of the first one.
fn check_time(time: Option<u64>, first: Option<u64>) -> Result<(), &'static str> {
    let (Some(time), Some(first)) = (time, first) else {
        return Err("found an event without a time: joined files need a time in every event, or indices \
                    that are unique across all files");
    };
    if moment::mixes_units(first.min(time), first.max(time)) {
        return Err(moment::MIXED_UNITS);
    }
    if (first >= CALENDAR) != (time >= CALENDAR) {
        return Err("found a time with another origin than in previous files: expected dates in all \
                    joined files, or in none");
    }
    Ok(())
}
