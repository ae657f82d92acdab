#!/usr/bin/python3
"""Login to the management UI through an issuer, in Chromium."""
import importlib.util
import os
import sys

from scripted_server import provider
from support.auth import chain
from support.bridging import Ringtail
from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.issuer import Issuer
from support.paths import TESTS

SPEC = importlib.util.spec_from_file_location('page_run', os.path.join(TESTS, 'page/run.py'))
PAGE = importlib.util.module_from_spec(SPEC)
SPEC.loader.exec_module(PAGE)


def the_ui_logs_in_with_pkce_and_renews_its_token(arguments):
    arguments.screens = os.environ.get('PAGE_SCREENS')
    with Issuer(arguments) as issuer, Ringtail(arguments, settings=(
            chain('oauth2', 'internal') + issuer.settings() +
            'auth_oauth2.preferred_username_claims.1 = name\nmanagement.oauth_enabled = true\n'
            'management.oauth_client_id = console\nmanagement.oauth_disable_basic_auth = false\n'
    )) as node:
        issuer.ask('set_login', {'aud': 'rabbitmq', 'name': 'operator',
                                 'scope': 'rabbitmq.tag:monitoring rabbitmq.read:*/*'},
                   round(8 * arguments.slow))
        totals = []
        code = PAGE.run_browser(node, arguments, 'issuer_login_test.mjs', totals)
        expect((code, totals), (0, [(4, 0)]), "the browser's result")
        grants = issuer.ask('seen')['grants']
        expect(grants[0], {'type': 'authorization_code', 'pkce': True}, 'the first grant')
        expect(grants[1]['type'], 'refresh_token', 'the second grant')


def the_ui_logs_in_at_the_chosen_provider(arguments):
    arguments.screens = os.environ.get('PAGE_SCREENS')
    with Issuer(arguments) as staff, Issuer(arguments) as partners, Ringtail(arguments, settings=(
            chain('oauth2') + staff.settings() +
            provider('partners', issuer=partners.url,
                     https__cacertfile=partners.authority.path('ca.pem')) +
            'auth_oauth2.preferred_username_claims.1 = name\nmanagement.oauth_enabled = true\n'
            'management.oauth_client_id = console\n'
            'management.oauth_resource_servers.partners.label = Partner account\n')) as node:
        for issuer, audience in (staff, 'rabbitmq'), (partners, 'partners'):
            issuer.ask('set_login', {'aud': audience, 'name': 'user of ' + audience,
                                     'scope': audience + '.tag:monitoring'}, 3600)
        totals = []
        code = PAGE.run_browser(node, arguments, 'issuer_choice_test.mjs', totals)
        expect((code, totals), (0, [(2, 0)]), "the browser's result")


CASES = [the_ui_logs_in_with_pkce_and_renews_its_token, the_ui_logs_in_at_the_chosen_provider]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
