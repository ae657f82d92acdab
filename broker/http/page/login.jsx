// The login page, and the restoring of a login when the page loads.
import { useState } from 'preact/hooks';

import { ask, hasLogin, logIn } from './lib/api.js';
import { Issuer } from './lib/issuer.js';
import { Field, SubmitButton } from './ui.jsx';

const issuerFailure = (error) => `Single sign-on failed: ${error.message}`;

// {password, issuers, me, failure}: the ways to log in, and the user if there is one already.
export async function startLogin() {
  const settings = await fetch('api/auth/login-settings', { credentials: 'omit' })
    .then((response) => (response.ok ? response.json() : Promise.reject()))
    .catch(() => ({ password: true }));
  // Behind a load balancer, the answer can come from an older node, which has only `oauth`.
  const logins = settings.oauth_logins ?? (settings.oauth ? [settings.oauth] : []);
  const issuers = logins.map((login) => new Issuer(login));
  const start = { password: settings.password, issuers, me: null, failure: '' };
  const issuer = issuers.find((one) => one.isChosen) ?? issuers[0];
  try {
    await issuer?.resume();
    if (hasLogin()) start.me = await ask('GET', 'whoami');
  } catch (error) {
    if (issuer) start.failure = issuerFailure(error);
  }
  return start;
}

export function LogIn({ start, onDone }) {
  const [failure, setFailure] = useState(start.failure);
  const submit = async (form) => {
    setFailure('');
    try {
      onDone(await logIn(form.get('user'), form.get('password')));
    } catch (error) {
      setFailure(
        error.status === 401 && error.message === 'Login failed'
          ? 'Login failed: wrong username or password.'
          : error.message,
      );
    }
  };
  const toIssuer = (issuer) => issuer.logIn().catch((error) => setFailure(issuerFailure(error)));
  const nameOf = ({ settings }) =>
    settings.label || (start.issuers.length > 1 ? settings.resource_server_id : 'single sign-on');
  return (
    <main class="login">
      <h1>Ringtail</h1>
      {start.issuers.map((issuer) => (
        <button key={nameOf(issuer)} type="button" onClick={() => toIssuer(issuer)}>
          Log in with {nameOf(issuer)}
        </button>
      ))}
      {start.issuers.length === 0 && !start.password && (
        <p>Login with a password is disabled on this node.</p>
      )}
      <form
        onSubmit={(event) => {
          event.preventDefault();
          submit(new FormData(event.target));
        }}
      >
        {start.password && (
          <>
            <Field label="Username" name="user" autocomplete="username" required autofocus />
            <Field
              label="Password"
              name="password"
              type="password"
              autocomplete="current-password"
            />
          </>
        )}
        <p class="failure" role="alert">
          {failure}
        </p>
        {start.password && <SubmitButton>Log in</SubmitButton>}
      </form>
    </main>
  );
}
