//! The names under which hosts find services, for `/etc/hosts` and for the name server.

use std::net::Ipv4Addr;

use simple_dns::rdata::{A, RData};
use simple_dns::{CLASS, Packet, PacketFlag, QTYPE, RCODE, ResourceRecord, TYPE};

use crate::cluster::recipe::Recipe;

/// That of Docker's name server.
const TTL_SECONDS: u32 = 600;

pub(crate) type Entry = (String, Ipv4Addr);

/// The names that a host knows beside those of the `hosts`. Replicas share a name, and which comes first depends on the
/// host and the seed.
pub(crate) fn aliases_for(host: usize, hosts: &[Entry], recipes: &[Recipe], seed: u64) -> Vec<Entry> {
    let asker = recipes.get(host).and_then(|recipe| recipe.service.as_deref());

    let mut aliases = Vec::new();
    for (node, recipe) in recipes.iter().enumerate() {
        let Some(service) = &recipe.service else { continue };
        let names = service.names_for(asker, recipe.replica);
        aliases.extend(names.into_iter().map(|name| (name, hosts[node].1)));
    }
    aliases.retain(|(alias, _)| hosts.iter().all(|(name, _)| name != alias));

    aliases.sort();
    for replicas in aliases.chunk_by_mut(|one, other| one.0 == other.0) {
        replicas.rotate_left((seed as usize).wrapping_add(host) % replicas.len());
    }
    aliases.extend(asker.into_iter().flat_map(|service| service.extra_hosts.clone()));
    aliases
}

/// Answers a question of DNS (RFC 1035). A known name has no records but its addresses of IPv4.
pub(crate) fn answer(question: &[u8], entries: &[Entry]) -> Option<Vec<u8>> {
    let question = Packet::parse(question).ok()?;
    let asked = question.questions.first()?.clone();
    let name = asked.qname.to_string();

    let mut reply = Packet::new_reply(question.id());
    reply.set_flags(PacketFlag::RECURSION_DESIRED | PacketFlag::RECURSION_AVAILABLE);
    *reply.rcode_mut() = RCODE::NameError;
    for (_, address) in entries.iter().filter(|(known, _)| known.eq_ignore_ascii_case(&name)) {
        *reply.rcode_mut() = RCODE::NoError;
        if asked.qtype == QTYPE::TYPE(TYPE::A) {
            let record = RData::A(A::from(*address));
            reply.answers.push(ResourceRecord::new(asked.qname.clone(), CLASS::IN, TTL_SECONDS, record));
        }
    }

    reply.questions.push(asked);
    reply.build_bytes_vec_compressed().ok()
}
