#!/usr/bin/env python3
"""Reads a stream's directory as docs/FORMATS.md, "Streams", describes it, without any of the node's
code. For each file it gives a list of objects, in the words of `ringtail-dump --json`.

  tests/formats/stream_files.py DIRECTORY
"""

import collections
import json
import pathlib
import re
import struct
import sys

from ringtail_files import Reader, Wrong, crc, header, printable, read_content, read_file

Header = collections.namedtuple('Header', 'kind filter_size entries records position offset time '
                                'epoch data_size data_crc changes_size rest_crc lead crc')
HEADER = struct.Struct('>BBHIQQQQIIIIII')
SEGMENT, CHECKPOINT, CHANGES, ENTRIES, MESSAGES = range(1, 6)
KINDS = (None, 'segment', 'checkpoint', 'changes', 'entries', 'messages')


def landmark(name):
    """The position, offset and time in a segment's name; None for other files."""
    found = re.fullmatch(r'(\d{20})-(\d+)-(\d+)\.chunks', name)
    return found and tuple(map(int, found.groups()))


def size_of(head):
    return HEADER.size + head.data_size + head.filter_size + head.changes_size


class State:
    """What a checkpoint and the changes behind it say."""

    def __init__(self):
        self.first, self.next_offset = (0, 0), 0
        self.last_chunk, self.counted = 0, None
        self.runs, self.producers, self.names = [], set(), ({}, {})

    def apply(self, head, changes):
        reader = Reader(changes)
        while not reader.done():
            tag = reader.octet()
            if tag in (1, 2, 9, 10):
                one, other = reader.varint(), reader.varint()
                if tag == 1:
                    self.runs.append({'id': one, 'first': other})
                elif tag == 2:
                    self.first = one, other
                elif tag == 9:
                    self.last_chunk = one
            elif tag == 11 and head.kind <= CHECKPOINT:
                self.counted = reader.varint()
            elif tag in (3, 4):
                producer = tuple(reader.varint() for _ in range(4))
                self.producers.discard(producer)
                if tag == 3:
                    reader.varint()
                    self.producers.add(producer)
            elif tag in (5, 6, 7, 8):
                table, name = self.names[tag >= 7], reader.take(reader.octet())
                table.pop(name, None)
                if tag in (5, 7):
                    table[name] = reader.varint()
                    reader.varint()
            else:
                raise Wrong('an unknown change')
        self.next_offset = head.offset + head.records
        if head.kind >= ENTRIES:
            self.last_chunk = head.position
            if self.counted is not None:
                self.counted += size_of(head) - head.changes_size

    def line(self):
        publishers, offsets = ([{'name': printable(name), 'value': table[name]}
                                for name in sorted(table)] for table in self.names)
        return {'first-position': self.first[0], 'first-offset': self.first[1],
                'next-offset': self.next_offset, 'producers': len(self.producers),
                'counted-bytes': self.last_chunk if self.counted is None else self.counted,
                'runs': self.runs, 'publishers': publishers, 'offsets': offsets}


def read_entry(reader):
    entry = {}
    if reader.data[reader.at] & 0x80:
        compression = reader.octet() >> 4 & 7
        entry = {'records': reader.number(2), 'compression': compression,
                 'raw-size': reader.number(4)}
    data = reader.take(reader.number(4))
    return {**entry, 'size': len(data), 'crc': crc(data)}


def read_chunk(head, data):
    reader, offset, messages = Reader(data), head.offset, []
    while not reader.done():
        read = read_content if head.kind == MESSAGES else read_entry
        messages.append({'offset': offset, **read(reader)})
        offset += messages[-1].get('records', 1)
    if (len(messages), offset) != (head.entries, head.offset + head.records):
        raise Wrong('other counts than in the header')
    return messages


class Segment:
    def __init__(self, name, data, synced):
        self.landmark, self.data, self.synced = landmark(name), data, synced
        self.position = self.landmark[0]
        self.state = None

    def header_at(self, at):
        raw = self.data[at:at + HEADER.size]
        if len(raw) < HEADER.size or int.from_bytes(raw[8:16], 'big') != self.position + at:
            return None
        head = Header(*HEADER.unpack(raw))
        return head if head.crc == crc(raw[:-4]) else None

    def record_at(self, at):
        """The header, data, filter and changes of a valid record, or None."""
        head = self.header_at(at)
        if not head or at + size_of(head) > len(self.data):
            return None
        reader = Reader(self.data, at + HEADER.size)
        data, bloom, changes = map(reader.take,
                                   (head.data_size, head.filter_size, head.changes_size))
        if (crc(data), crc(bloom, changes)) != (head.data_crc, head.rest_crc):
            return None
        return head, data, bloom, changes

    def was_synced(self, at):
        heads = ((later, self.header_at(later)) for later in range(at + 1, len(self.data)))
        return self.position + at < self.synced or any(
            head and later - head.lead > at for later, head in heads)

    def line_of(self, at, head, data, bloom, changes):
        if (head.kind == SEGMENT) != (at == 0):
            raise Wrong('a segment record belongs at the beginning')
        if at == 0 and (head.position, head.offset, head.time) != self.landmark:
            raise Wrong("not the record of the file's name")
        if self.state and head.offset != self.state.next_offset and (
                head.kind != CHANGES or head.offset < self.state.next_offset):
            raise Wrong('not the next offset')
        if head.kind <= CHECKPOINT:
            self.state = State()
        if self.state:
            self.state.apply(head, changes)
        line = {'at': at, 'record': KINDS[head.kind], 'size': size_of(head), 'offset': head.offset,
                'time': head.time, 'epoch': head.epoch, 'lead': head.lead}
        if bloom:
            line['filter'] = bloom.hex()
        if head.kind >= ENTRIES:
            line['messages'] = read_chunk(head, data)
        return line

    def read(self):
        lines, at = [{'kind': 'chunks', 'position': self.position, 'synced': self.synced}], 0
        while (record := self.record_at(at)) or self.was_synced(at):
            try:
                if not record:
                    raise Wrong('no valid record')
                lines.append(self.line_of(at, *record))
            except Wrong as why:
                lines.append({'at': at, 'damage': str(why)})
                self.state = None
            if record:
                at += size_of(record[0])
                continue
            at = next(filter(self.record_at, range(at + 1, len(self.data))), len(self.data))
            if at == len(self.data):
                break
        if self.state:
            lines.append(self.state.line())
        return lines + [{'end': at, 'torn': len(self.data) - at}]


def read_small_file(data):
    try:
        if data.startswith(b'RTSTREAM'):
            reader = header(data, b'RTSTREAM', max(26, len(data)))
            return [{'kind': 'stream', 'qid': reader.number(8), 'shard': reader.number(2)}]
        if data.startswith(b'RTSTMARK'):
            reader = header(data, b'RTSTMARK', 32)
            return [{'kind': 'mark', 'synced': reader.number(8), 'checkpoint': reader.number(8)}]
    except Wrong as why:
        return [{'damage': str(why)}]
    return read_file(data)


def read_directory(files):
    """`files` has the content of each file by name. So has the result its lines."""
    lines = {name: read_small_file(data) for name, data in files.items() if not landmark(name)}
    segments = sorted(filter(landmark, files))
    ends = [landmark(name)[0] for name in segments[1:]]
    ends.append(lines.get('mark', [{}])[0].get('synced', 0))
    for name, synced in zip(segments, ends):
        lines[name] = Segment(name, files[name], synced).read()
    return lines


def main():
    files = {path.name: path.read_bytes() for path in pathlib.Path(sys.argv[1]).iterdir()}
    for name, lines in sorted(read_directory(files).items()):
        for line in [{'file': name, **lines[0]}, *lines[1:]]:
            print(json.dumps(line))


if __name__ == '__main__':
    main()
