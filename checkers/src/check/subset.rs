//! Checks a subset of a history's operations, and translates the verdict back to the whole history.

use shakedown_history::internal::TieOrder;

use crate::History;
use crate::history::{EventPosition, NEVER, OperationId};
use crate::verdict::{Anomaly, Edge, PartialOrder, Verdict, Zone};

/// A subset of a history's operations, as a history of their own.
pub(super) struct Subset {
    pub history: History,
    /// The identifier in the whole history of each operation in the subset.
    ids: Vec<OperationId>,
    /// The position in the whole history of each event. Empty if the events have kept their positions.
    positions: Vec<EventPosition>,
}

impl Subset {
    pub(crate) fn new(history: &History, keeps: impl Fn(OperationId) -> bool) -> Subset {
        let ids: Vec<OperationId> =
            history.operations().map(|operation| operation.id()).filter(|id| keeps(*id)).collect();
        Subset { history: history.restricted_to(keeps), ids, positions: Vec::new() }
    }

    /// All operations, with their events in another order.
    pub(crate) fn without_ties(whole: &History, order: TieOrder<'_>) -> Subset {
        let (history, ids) = whole.without_ties(order);
        let mut positions = Vec::from_iter(0..whole.event_count());
        for (moved, id) in history.operations().zip(&ids) {
            positions[moved.invoked() as usize] = whole.operation(*id).invoked();
            if moved.completed() != NEVER {
                positions[moved.completed() as usize] = whole.operation(*id).completed();
            }
        }
        Subset { history, ids, positions }
    }

    fn position(&self, event: Option<EventPosition>) -> Option<EventPosition> {
        event.map(|event| self.positions.get(event as usize).copied().unwrap_or(event))
    }

    /// Translates an operation of the subset to the whole history.
    pub(crate) fn id(&self, id: OperationId) -> OperationId {
        self.ids[id.row()]
    }

    /// Translates the operations of a verdict to the whole history.
    pub(crate) fn translate(&self, verdict: Verdict) -> Verdict {
        match verdict {
            Verdict::Invalid(anomalies) => {
                Verdict::Invalid(anomalies.into_iter().map(|anomaly| self.anomaly(anomaly)).collect())
            }
            verdict => verdict,
        }
    }

    fn anomaly(&self, anomaly: Anomaly) -> Anomaly {
        Anomaly {
            proof: self.operations(anomaly.proof),
            sources: self.operations(anomaly.sources),
            edges: anomaly.edges.into_iter().map(|edge| self.edge(edge)).collect(),
            zones: anomaly.zones.map(|zones| zones.map(|zone| self.zone(zone))),
            orders: anomaly.orders.into_iter().map(|order| self.order(order)).collect(),
            impossible_by: self.position(anomaly.impossible_by),
            ..anomaly
        }
    }

    fn operations(&self, ids: Vec<OperationId>) -> Vec<OperationId> {
        ids.into_iter().map(|id| self.id(id)).collect()
    }

    fn edge(&self, edge: Edge) -> Edge {
        Edge { from: self.id(edge.from), to: self.id(edge.to), ..edge }
    }

    fn zone(&self, zone: Zone) -> Zone {
        let operations = self.operations(zone.operations);
        Zone { operations, from: self.position(zone.from), to: self.position(zone.to), ..zone }
    }

    fn order(&self, order: PartialOrder) -> PartialOrder {
        let refused = order.refused.into_iter().map(|(id, why)| (self.id(id), why)).collect();
        PartialOrder { taken: self.operations(order.taken), refused, ..order }
    }
}
