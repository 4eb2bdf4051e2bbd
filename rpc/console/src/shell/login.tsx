import { ConnectError } from "@connectrpc/connect";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { auth, describe, isTemporary } from "../core/api";
import { capitalize } from "../core/format";
import { permissions } from "../core/state";
import { setToken } from "../core/token";
import { Dialog } from "../ui/dialog";
import { Brand } from "../ui/icon";
import { Text } from "../ui/text";

const exposed = location.protocol === "http:" && !/^(localhost|127\.\d+\.\d+\.\d+|\[::1\])$/.test(location.hostname);

async function logIn(form: FormData): Promise<void> {
  const field = (name: string): string => String(form.get(name) ?? "");
  const token = form.has("token") ? field("token").trim() : (await auth.login({ name: field("name"), password: field("password") })).token;
  const { user } = /^[!-~]+$/.test(token) ? await auth.getAuth({}, { headers: { Authorization: `Bearer ${token}` } }) : { user: "" };
  if (!user) throw new Error("the token is invalid or has expired");
  const before = permissions.value?.user;
  setToken(token);
  if (before && before !== user) location.reload(); // the page has the data of another user
}

/** The login form. After a token has expired, it covers the page, which keeps its URL and edits. */
export function Login({ expired }: { expired: boolean }): JSX.Element {
  const [withToken, setWithToken] = useState(false);
  const [error, setError] = useState("");
  const submit = (event: Event & { currentTarget: HTMLFormElement }): void => {
    event.preventDefault();
    setError("");
    logIn(new FormData(event.currentTarget)).catch((thrown: unknown) => {
      const failure = ConnectError.from(thrown);
      const noQuorum = isTemporary(failure) && /quorum|leader|in time/.test(describe(failure));
      setError(`${capitalize(describe(failure))}.${noQuorum ? " A login needs a quorum." : ""}`);
    });
  };
  return (
    <Dialog label="Log in" class={`login ${expired ? "" : "alone"}`}>
      <form onSubmit={submit}>
        <Brand />
        <div>
          <h1>Log in</h1>
          <p class="soft">{expired ? "Your login has expired. Your edits are kept." : "This cluster requires authentication."}</p>
        </div>
        {exposed && <p class="amber">This page uses plain HTTP, so others on the network can read your password and token.</p>}
        {withToken ? (
          <label class="field" key="token">
            Token
            <input name="token" type="password" required autocomplete="off" />
          </label>
        ) : (
          <>
            <label class="field">
              User
              <input name="name" required autocomplete="username" autocapitalize="none" defaultValue={permissions.value?.user} />
            </label>
            <label class="field">
              Password
              <input name="password" type="password" required autocomplete="current-password" />
            </label>
          </>
        )}
        {error && (
          <p class="red" role="alert">
            <Text of={error} />
          </p>
        )}
        <button type="submit" class="button primary">
          Log in
        </button>
        <button type="button" class="button quiet" onClick={() => setWithToken(!withToken)}>
          {withToken ? "Use a password instead" : "Use a token instead"}
        </button>
      </form>
    </Dialog>
  );
}
