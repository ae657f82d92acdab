"""The mutants of a standby at another site. table.py explains the entries."""

from mutant import Mutant

COPIER, REPLICATOR = 'broker/standby/copier.cc', 'broker/standby/replicator.cc'
FEED = 'queue/classic/standby/feed.cc'
SITES = ('sim_product', ('-tc=200 seeds of two sites*', '--no-skip'))

STANDBY_MUTANTS = [
    Mutant('standby-lacks-keys', 'SB1', FEED, 'if («!row.persistent») return;', 'true', *SITES),
    Mutant('feed-without-budget', 'SB2', FEED, 'if («bytes > memory_.room()»)', 'false', *SITES),
    Mutant('complete-too-early', 'SB3', REPLICATOR,
           'complete_ms = «now.previous->began_ms»;', 'round.began_ms', *SITES),
    Mutant('rounds-disabled', 'SB4', COPIER, 'if («result.page().empty()») return stored(copy);',
           '!has_news', *SITES),
    Mutant('rounds-disabled', 'SB4', COPIER, '«apply.set_what(FeedCall::APPLY)»;\n  apply.set_page',
           'apply.set_what(FeedCall::APPLY), apply.mutable_removals()->CopyFrom(result.removals())',
           *SITES),
    Mutant('switch-skips-demotion', 'SB5', 'broker/standby/pairing.cc',
           'if («source.state == SiteState::kPrimary»)', 'target.switch_id == 0', *SITES),
    Mutant('standby-admits-clients', 'SB6', 'broker/session/connection/client_connection.cc',
           'if («record->mode() != cluster::metadata::VhostMode::kServing»)', 'false', *SITES),
    Mutant('better-copy-erased', 'SB7', REPLICATOR, '«halt.role.replaces» ||', 'true', *SITES),
    Mutant('last-number-forgotten', 'SB7', FEED, '«add_copies(queue_, placeholder);»', None,
           'sim_product', ('-tc=a switch survives a power loss*',)),
    Mutant('slow-switch-abandoned', 'SB5', REPLICATOR, '«++now.stored_pages;»', None,
           'sim_product', ('-tc=a switch goes on for as long*',)),
    Mutant('window-ignores-the-link', 'SB2', 'broker/standby/read_window.h',
           '> «std::max(recent_, kLargeBytesMin)»)', 'kBytesMax',
           'sim_product', ('-tc=a switch goes on for as long*',)),
    Mutant('ids-trail-their-chunks', 'SB1', 'queue/stream/exporter.cc',
           'changes; «includes_publishers_» &&', 'false',
           'sim_product', ('-tc=a stream that is promoted while*',)),
]
