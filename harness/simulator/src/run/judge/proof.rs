//! Converts the proof of an anomaly to its record, which refers to operations by their index in the history.

use shakedown_checkers::history::EventPosition;
use shakedown_checkers::{Anomaly, History, OperationId};
use shakedown_checkers::{Edge, PartialOrder, Zone};
use shakedown_record::{AnomalyRecord, EdgeRecord, ExplanationRecord, OrderRecord, RefusalRecord, ZoneRecord};

pub fn proved(anomaly: &Anomaly, breaks: &str, claimed: bool, history: &History) -> AnomalyRecord {
    let blamed = anomaly.proof.iter().filter(|id| !anomaly.sources.contains(id));

    AnomalyRecord {
        name: anomaly.name.to_owned(),
        breaks: breaks.to_owned(),
        claimed,
        operations: indices(&anomaly.operations(), history),
        sources: indices(&anomaly.sources, history),
        sentence: anomaly.sentence.clone(),
        why: anomaly.why.clone(),
        at: blamed.filter_map(|id| history.operation(*id).completed_at()).max(),
        explanation: ExplanationRecord {
            edges: anomaly.edges.iter().map(|edge| edge_record(edge, history)).collect(),
            zones: anomaly.zones.iter().flatten().map(|zone| zone_record(zone, history)).collect(),
            orders: anomaly.orders.iter().map(|order| order_record(order, history)).collect(),
            impossible_by: anomaly.impossible_by,
            unreduced: anomaly.unreduced,
        },
    }
}

fn indices(operations: &[OperationId], history: &History) -> Vec<u64> {
    operations.iter().map(|id| history.operation(*id).index()).collect()
}

fn edge_record(edge: &Edge, history: &History) -> EdgeRecord {
    EdgeRecord {
        from: history.operation(edge.from).index(),
        to: history.operation(edge.to).index(),
        kind: edge.kind.to_owned(),
        reason: edge.reason.clone(),
    }
}

fn zone_record(zone: &Zone, history: &History) -> ZoneRecord {
    ZoneRecord {
        value: zone.value.clone(),
        forward: zone.forward,
        from: zone.from.and_then(|event| time_of(event, zone, history)),
        to: zone.to.and_then(|event| time_of(event, zone, history)),
        sentence: zone.sentence.clone(),
        operations: indices(&zone.operations, history),
    }
}

/// The time of an invocation or a completion among the operations of a zone.
fn time_of(event: EventPosition, zone: &Zone, history: &History) -> Option<u64> {
    for operation in zone.operations.iter().map(|id| history.operation(*id)) {
        if operation.invoked() == event {
            return operation.invoked_at();
        }
        if operation.completed() == event {
            return operation.completed_at();
        }
    }
    None
}

fn order_record(order: &PartialOrder, history: &History) -> OrderRecord {
    let refused = order
        .refused
        .iter()
        .map(|(id, why)| RefusalRecord { operation: history.operation(*id).index(), why: why.clone() });

    OrderRecord { taken: indices(&order.taken, history), state: order.state.clone(), refused: refused.collect() }
}
