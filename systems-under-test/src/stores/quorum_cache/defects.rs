//! The planted defects of the store.

use crate::description::defects::defects;
use crate::stores::cells::Flaw;

defects! {
    RepairWithFirstAnswer, "repair-with-first-answer" in "abd", 1:
        "read repair writes the first value received, not the newest" ("rule of DeCandia et al. 2007, §5");
    CasAsReadThenWrite, "cas-as-read-then-write" in "abd", 1:
        "a conditional write is a read followed by a write, without atomicity" ("riak-users, January 2013 (if_not_modified)");
    StampFromClock, "stamp-from-clock" in "abd", 2:
        "a write takes its stamp from the wall clock instead of a quorum" ("aphyr.com 285");
    NoWriteBack, "no-write-back" in "abd", 2:
        "a read answers before its value is on a majority" ("Attiya, Bar-Noy & Dolev 1995; scylladb#6299");
    HintsCountInStrict, "hints-count-in-strict" in "hints-extra", 2:
        "hints count towards a strict quorum" ("DeCandia et al. 2007, §4.6");
    HintsInMemory, "hints-in-memory" in "sloppy", 2:
        "hints are kept in memory only and lost with the process" ("rule of DeCandia et al. 2007, §4.6");
    LateFill, "late-fill" in "near-cache-invalidate", 2:
        "a cache stores a value that was invalidated while it was read" ("hazelcast#4671; Nishtala et al. 2013");
    TombstoneReapedEarly, "tombstone-reaped-early" in "abd", 3:
        "tombstones are deleted by age, even if a replica has missed them" ("scylladb#8970; Cassandra's zombies");
    LateTombstoneWins, "late-tombstone-wins" in "abd", 3:
        "repair with an old tombstone deletes a newer value" ("weaviate#12361");
    TieKeepsLocal, "tie-keeps-local" in "lww", 3:
        "each replica keeps its own value when two have the same time" ("cockroachdb/cockroach#166727");
    TreeBlindToDeletes, "tree-blind-to-deletes" in "r1-w1", 3:
        "Merkle trees omit tombstones" ("rule of DeCandia et al. 2007, §4.7");
    RingViewsDisjoint, "ring-views-disjoint" in "abd", 3:
        "a new ring takes effect at once, so that its quorums may not intersect those of the old one" ("scylladb#5251, #7243");
    HintOutlivesTombstone, "hint-outlives-tombstone" in "abd", 4:
        "hints never expire, and do not keep a newer tombstone from being collected" ("scylladb#23712; basho/riak_kv#1094");
    AckOfLostDisk, "ack-of-lost-disk" in "abd", 5:
        "a replica's acknowledgement counts although it has lost its disk since" ("Attiya, Bar-Noy & Dolev 1995: a new replica");
    LateStoreRevives, "late-store-revives" in "abd", 4:
        "a node accepts messages from an earlier epoch of their sender, which can be older than a collected tombstone" ("scylladb#28132: the propagation delay of repair");
    ActorCounterReused, "actor-counter-reused" in "dvv-siblings", 4:
        "a machine that has lost its disk reuses the identifiers of earlier writes" ("basho/riak_kv#679");
    ActorIdsCollide, "actor-ids-collide" in "dvv-siblings", 4:
        "nodes that restart in the same second use the same identifiers for their writes" ("basho/riak_kv#1027");
    OrsetKeepsRemoved, "orset-keeps-removed" in "crdt", 5:
        "an element on both replicas survives a merge although each has seen the other's removed" ("basho/riak_dt#82");
    AnswerOfOldRing, "answer-of-old-ring" in "abd", 5:
        "a replica's answer from before a change of the ring counts towards the new ring's quorum" ("found in this system");
    MissedViewDiscards, "missed-view-discards" in "abd", 4:
        "a node that has missed a view of the ring discards its data, even if it is still a replica" ("found in this system");
    HintsNotHandedOver, "hints-not-handed-over" in "sloppy", 4:
        "a change of the ring neither moves nor keeps the hints that counted as copies" ("found in this system");
    FirstProcessTrusted, "first-process-trusted" in "near-cache-invalidate", 4:
        "a cache assumes that it has missed nothing from a node before it first hears of that node" ("found in this system");
    ZoneShrinksUnfilled, "zone-shrinks-unfilled" in "n5-rlocal-weach", 4:
        "the replicas that stay in a shrinking zone get no handover, so a majority of them can lack a write" ("found in this system");
}

impl Bug {
    /// The corresponding defect of merging, if it is one.
    pub fn flaw(self) -> Option<Flaw> {
        match self {
            Bug::TieKeepsLocal => Some(Flaw::TieKeepsLocal),
            Bug::OrsetKeepsRemoved => Some(Flaw::OrsetKeepsRemoved),
            _ => None,
        }
    }
}
