//! Finds the atomic instructions of an ELF file, at which a breakpoint is certain to replace code.
//!
//! Hand-written assembly keeps tables among its code, and a breakpoint in OpenSSL's changes SHA-512. So only the
//! functions of the unwind tables are searched, and only those that show no sign of data.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use gimli::{BaseAddresses, CieOrFde, EhFrame, LittleEndian, UnwindSection};
use iced_x86::{Decoder, DecoderOptions, Instruction, Mnemonic, OpKind};
use object::read::elf::ElfFile64;
use object::{Object, ObjectSection, ObjectSymbol, SectionKind, SymbolKind};

type Elf<'a> = ElfFile64<'a>;

pub(crate) struct Atomic {
    /// In the file.
    pub offset: u64,
    pub code: Box<[u8]>,
    /// Its function and its number there, such as `main.add#2`. Unlike the offset, it stays the same in most new builds.
    pub name: Option<String>,
}

/// Returns `None` if the file does not list its functions.
pub(crate) fn find(file: &[u8]) -> Option<Vec<Atomic>> {
    let elf = Elf::parse(file).ok()?;
    let mut functions = unwound_functions(&elf).unwrap_or_default();
    functions.extend(go_functions(&elf).unwrap_or_default());
    if functions.is_empty() {
        return None;
    }

    let mut references = BTreeSet::new();
    let mut found = Vec::new();
    for section in elf.sections().filter(|section| section.kind() == SectionKind::Text) {
        let (offset, size) = section.file_range()?;
        let addresses = section.address()..section.address().checked_add(size)?;
        let code = section.data().ok()?;

        for function in functions.iter().filter(|function| addresses.contains(&function.start)) {
            let [start, end] = [function.start, function.end].map(|address| address.wrapping_sub(addresses.start));
            let Some(bytes) = code.get(start as usize..end as usize) else { continue };
            let atomics = decode(bytes, function.start, offset + start, &mut references);
            found.extend(atomics.map(|atomics| (function, atomics)));
        }
    }

    // An address within a function is taken to read a table there.
    found.retain(|(function, _)| references.range(function.start..function.end).all(|at| *at == function.start));

    let names = function_names(&elf);
    for (function, atomics) in &mut found {
        for (nth, atomic) in (1..).zip(atomics) {
            atomic.name = names.get(&function.start).map(|name| format!("{name}#{nth}"));
        }
    }
    Some(found.into_iter().flat_map(|(_, atomics)| atomics).collect())
}

/// By their addresses. A stripped file has few.
fn function_names<'a>(elf: &Elf<'a>) -> BTreeMap<u64, &'a str> {
    let functions = elf.dynamic_symbols().chain(elf.symbols()).filter(|symbol| symbol.kind() == SymbolKind::Text);
    functions.filter_map(|function| Some((function.address(), function.name().ok()?))).collect()
}

/// Returns `None` unless the bytes are whole instructions, and their jumps agree with that reading. Adds the addresses
/// that they use to `references`.
fn decode(bytes: &[u8], address: u64, offset: u64, references: &mut BTreeSet<u64>) -> Option<Vec<Atomic>> {
    let mut is_start = vec![false; bytes.len()];
    let mut targets = Vec::new();
    let mut atomics = Vec::new();

    for instruction in Decoder::with_ip(64, bytes, address, DecoderOptions::NONE) {
        if instruction.is_invalid() {
            return None;
        }

        let at = (instruction.ip() - address) as usize;
        is_start[at] = true;
        match instruction.op0_kind() {
            OpKind::NearBranch64 => targets.push(instruction.near_branch64().wrapping_sub(address) as usize),
            _ => references.extend(address_in(&instruction)),
        }
        if is_atomic(&instruction) {
            let code = bytes[at..at + instruction.len()].into();
            atomics.push(Atomic { offset: offset + at as u64, code, name: None });
        }
    }
    targets.into_iter().all(|target| is_start.get(target) != Some(&false)).then_some(atomics)
}

fn is_atomic(instruction: &Instruction) -> bool {
    let has_memory = [instruction.op0_kind(), instruction.op1_kind()].contains(&OpKind::Memory);
    instruction.has_lock_prefix() || instruction.mnemonic() == Mnemonic::Xchg && has_memory
}

/// The operand that may be an address in the file.
fn address_in(instruction: &Instruction) -> Option<u64> {
    // A file with fixed addresses begins here. Smaller numbers are the offsets of fields.
    const LOWEST: u64 = 0x40_0000;

    if instruction.is_ip_rel_memory_operand() {
        return Some(instruction.ip_rel_memory_address());
    }
    let immediate = instruction.try_immediate(1).ok();
    immediate.into_iter().chain([instruction.memory_displacement64()]).find(|number| *number >= LOWEST)
}

fn unwound_functions(elf: &Elf<'_>) -> Option<Vec<Range<u64>>> {
    let section = elf.section_by_name(".eh_frame")?;
    let frames = EhFrame::new(section.data().ok()?, LittleEndian);
    let bases = BaseAddresses::default().set_eh_frame(section.address());

    let mut functions = Vec::new();
    let mut entries = frames.entries(&bases);
    while let Some(entry) = entries.next().ok()? {
        if let CieOrFde::Fde(partial) = entry {
            let frame = partial.parse(EhFrame::cie_from_offset).ok()?;
            functions.push(frame.initial_address()..frame.end_address());
        }
    }
    Some(functions)
}

/// Reads the table of Go 1.18 and later: `pcHeader` and `functab` in `runtime/symtab.go`.
fn go_functions(elf: &Elf<'_>) -> Option<Vec<Range<u64>>> {
    const MAGIC: [u64; 2] = [0xffff_fff0, 0xffff_fff1];

    let section = elf.section_by_name(".gopclntab").or_else(|| elf.section_by_name(".data.rel.ro.gopclntab"))?;
    let table = section.data().ok()?;
    let number = |at: u64, bytes: usize| {
        let bytes = table.get(at as usize..)?.get(..bytes)?;
        Some(bytes.iter().rfold(0, |number, byte| number << 8 | u64::from(*byte)))
    };
    if !MAGIC.contains(&number(0, 4)?) {
        return None;
    }

    // Newer tables leave the start out. Only Go's own linker, which writes no `.eh_frame`, puts it first in `.text`.
    let text = match number(24, 8)? {
        0 if elf.section_by_name(".eh_frame").is_none() => elf.section_by_name(".text")?.address(),
        0 => return None,
        start => start,
    };
    let first = number(64, 8)?;
    let entry = |nth: u64| text.checked_add(number(first.checked_add(8 * nth)?, 4)?);
    (0..number(8, 8)?).map(|nth| Some(entry(nth)?..entry(nth + 1)?)).collect()
}
