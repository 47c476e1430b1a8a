// Keeps the admin token in the tab's session storage, so that it survives a reload.

/** A proxy can serve several gateways from one origin, so each path prefix has its own entry. */
const ENTRY = `weir-token:${new URL('..', import.meta.url).pathname}`;

/** @returns {string} */
export function savedToken() {
  try {
    return sessionStorage.getItem(ENTRY) ?? '';
  } catch {
    return ''; // The browser blocks site data.
  }
}

/** An empty token removes the entry. @param {string} token */
export function saveToken(token) {
  try {
    if (token) sessionStorage.setItem(ENTRY, token);
    else sessionStorage.removeItem(ENTRY);
  } catch {
    // The browser blocks site data, so the token lasts only until the next reload.
  }
}
