// The login page, and the restoring of a login when the page loads.
import { useState } from 'preact/hooks';

import { ask, hasLogin, logIn } from './api.js';
import { Issuer } from './issuer.js';
import { Field, SubmitButton } from './ui.jsx';

const issuerFailure = (error) => `Single sign-on failed: ${error.message}`;

// {password, issuer, me, failure}: the ways to log in, and the user if there is one already.
export async function startLogin() {
  const { password, oauth } = await fetch('api/auth/login-settings', { credentials: 'omit' })
    .then((response) => (response.ok ? response.json() : Promise.reject()))
    .catch(() => ({ password: true }));
  const start = { password, issuer: oauth && new Issuer(oauth), me: null, failure: '' };
  try {
    await start.issuer?.resume();
    if (hasLogin()) start.me = await ask('GET', 'whoami');
  } catch (error) {
    if (start.issuer) start.failure = issuerFailure(error);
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
  const toIssuer = () => start.issuer.logIn().catch((error) => setFailure(issuerFailure(error)));
  return (
    <main class="login">
      <h1>Ringtail</h1>
      {start.issuer && (
        <button type="button" onClick={toIssuer}>
          Log in with single sign-on
        </button>
      )}
      {!start.issuer && !start.password && <p>Login with a password is disabled on this node.</p>}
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
