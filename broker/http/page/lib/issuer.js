// Login through an OpenID Connect issuer: the authorisation code flow with PKCE.
import { UserManager, WebStorageStateStore } from 'oidc-client-ts';

import { setTokenSource } from './api.js';

// A token is renewed when it has less time left.
const RENEWAL_SECONDS = 5;
// Holds the resource server that this tab has chosen.
const CHOICE_KEY = 'ringtail-resource-server';

export class Issuer {
  // `settings` is an item of `oauth_logins` in /api/auth/login-settings.
  constructor(settings) {
    const metadataUrl = new URL(settings.metadata_url);
    for (const [name, value] of Object.entries(settings.metadata_parameters))
      metadataUrl.searchParams.set(name, value);
    const endpoints = ['authorization_endpoint', 'token_endpoint'].filter((key) => settings[key]);
    const store = new WebStorageStateStore({ store: sessionStorage });
    this.settings = settings;
    this.manager = new UserManager({
      authority: settings.authority,
      metadataUrl: metadataUrl.href,
      metadataSeed: Object.fromEntries(endpoints.map((key) => [key, settings[key]])),
      client_id: settings.client_id,
      scope: settings.scopes,
      redirect_uri: location.origin + location.pathname,
      extraQueryParams: settings.authorization_parameters,
      extraTokenParams: settings.token_parameters,
      automaticSilentRenew: false,
      stateStore: store,
      userStore: store,
    });
  }

  get isChosen() {
    return sessionStorage.getItem(CHOICE_KEY) === this.settings.resource_server_id;
  }

  // Leaves the page for the issuer's.
  async logIn() {
    if (!isSecureContext) throw new Error('this page must be opened over HTTPS or on localhost');
    sessionStorage.setItem(CHOICE_KEY, this.settings.resource_server_id);
    await this.manager.signinRedirect({ state: location.hash });
  }

  // Finishes a login that has just come back, or continues the one of this tab.
  async resume() {
    if (new URLSearchParams(location.search).has('state')) {
      const answer = location.href;
      history.replaceState(null, '', location.pathname);
      const { state } = await this.manager.signinRedirectCallback(answer);
      history.replaceState(null, '', location.pathname + state);
    }
    if (await this.manager.getUser())
      setTokenSource({ token: () => this.token(), end: () => this.manager.removeUser() });
  }

  // If it cannot be renewed, the node refuses the old one, which ends the login.
  async token() {
    const user = await this.manager.getUser();
    if (!user?.refresh_token || !(user.expires_in < RENEWAL_SECONDS)) return user?.access_token;
    if (!this.renewal)
      this.renewal = this.manager
        .signinSilent({ extraTokenParams: this.settings.token_parameters })
        .catch(() => null)
        .finally(() => (this.renewal = null));
    return ((await this.renewal) ?? user).access_token;
  }
}
