// Sends requests to nodectl dashboard.

export function request(path, signal = AbortSignal.timeout(90_000), token = sessionStorage.getItem("token")) {
  return fetch(`api/${path}`, { headers: { Authorization: `Bearer ${encodeURIComponent(token)}` }, signal });
}

export async function decode(response) {
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}
