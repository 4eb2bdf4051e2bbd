// The login token lives in sessionStorage, and open tabs share it. There is no cookie, which a browser
// would send to every port of the host.
import { signal } from "@preact/signals";

const storageKey = "conclave.token";
const tabs = new BroadcastChannel(`conclave${location.pathname}`);

export const token = signal(sessionStorage.getItem(storageKey) ?? "");

/** Whether the node has asked for a login. Polling waits meanwhile. */
export const needsLogin = signal(false);

function store(value: string): void {
  sessionStorage.setItem(storageKey, value);
  token.value = value;
  needsLogin.value = false;
}

export function setToken(value: string): void {
  store(value);
  tabs.postMessage({ token: value });
}

/** Forgets the token and all data in every tab. The token stays valid, because programs may share its user. */
export function logOut(): void {
  setToken("");
  location.reload();
}

tabs.onmessage = ({ data }: MessageEvent<{ token?: string }>) => {
  if (data.token === undefined) {
    if (token.value && !needsLogin.value) tabs.postMessage({ token: token.value });
  } else if (data.token !== token.value) {
    store(data.token);
    if (!data.token) location.reload();
  }
};
if (!token.value) tabs.postMessage({});
