/**
 * Calls the member. The messages are those of `proto/holdfast/v1`, as protobuf's JSON: 64-bit
 * numbers are texts, bytes are Base64, and fields that are zero or empty are left out.
 */

/** Time limit for a call, in milliseconds. The member waits a second for silent peers. */
const TIMEOUT = 4000;

/** gRPC's code for an invalid token. */
const UNAUTHENTICATED = 16;

/** etcd's texts for a caller who has proven nothing, or not enough. */
const NO_USER = /user name is empty|user name not found|revision of auth store is old/;

/** etcd's texts for a call that needs a leader, and gets none. */
const NO_LEADER = /no leader|request timed out/;

/** A call that the member has refused, or has not answered. */
export class Refusal extends Error {
  /**
   * @param {string} message
   * @param {number} [code] gRPC's code; none if there was no such answer.
   */
  constructor(message, code) {
    super(message.replace(/^(etcdserver|holdfast): /, ""));
    this.code = code;
    this.needsLogin = code === UNAUTHENTICATED || NO_USER.test(message);
  }
}

/**
 * Calls a method, and returns its answer.
 * @param {string} name
 * @throws {Refusal}
 */
export async function call(name, request = {}, timeout = TIMEOUT) {
  const token = sessionStorage.getItem("token");
  const headers = { "content-type": "application/json", ...(token && { authorization: token }) };
  const body = JSON.stringify(request);
  let response;
  let text;
  try {
    const signal = AbortSignal.timeout(timeout);
    response = await fetch(`api/${name}`, { method: "POST", headers, body, signal });
    text = await response.text();
  } catch (error) {
    throw new Refusal(error.name === "TimeoutError" ? "timeout" : "no connection");
  }
  if (response.headers.get("content-type") !== "application/json") {
    throw new Refusal(text.trim().slice(0, 300) || `HTTP status ${response.status}`);
  }
  const answer = JSON.parse(text);
  if (!response.ok) throw new Refusal(answer.message ?? "", answer.code);
  return answer;
}

/** Logs in. The token lives as long as the tab. */
export async function logIn(name, password) {
  logOut();
  const { token } = await call("login", { name, password }, 30_000).catch((error) => {
    if (!NO_LEADER.test(error.message)) throw error;
    const remedy = "a login needs a leader. Without one, use a client certificate";
    throw new Refusal(`${error.message}: ${remedy}`, error.code);
  });
  sessionStorage.setItem("token", token);
}

export const logOut = () => sessionStorage.removeItem("token");

export const isLoggedIn = () => sessionStorage.getItem("token") !== null;
