// Applies live updates to a page that is complete without this script.
"use strict";
const SETTLE_MS = 1000; // A button without a confirmation ignores a click for this long after it has appeared or moved.
const BRIEF_MS = 5000; // How long the page confirms a request about which it has nothing more to say.
const SILENCE_MS = 25000; // Longer than the server's heartbeat and its read timeout together.
const byId = (id) => document.getElementById(id);
const all = (selector, root = document) => [...root.querySelectorAll(selector)];
const connection = byId("connection");
const filter = byId("filter");
const title = document.title;
const seenReleases = new Map(); // The release that the user last saw buttons for, by rollout.
const movedAt = new WeakMap();
const replacements = new WeakSet(); // The buttons that are where another one was, until the user has been told so.
const {release: firstRelease, stage: firstStage} = byId("summary")?.dataset ?? {};
let digest = connection.dataset.digest;
let heardAt = new Date();
let sentAt = -Infinity;
let stream, timer, sentTimer, refusedForm;

// Makes `old` equal to `fresh` in place, so that the focus, typed text and open details survive.
function morph(old, fresh) {
  if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.data !== fresh.data) old.data = fresh.data;
    return;
  }
  for (const {name} of [...old.attributes]) {
    if (!fresh.hasAttribute(name) && name !== "open" && name !== "tabindex") old.removeAttribute(name);
  }
  for (const {name, value} of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  const spare = new Map();
  for (const child of old.childNodes) {
    if (!spare.has(keyOf(child))) spare.set(keyOf(child), []);
    spare.get(keyOf(child)).push(child);
  }
  arrange(old, [...fresh.childNodes].map((child) => {
    const match = spare.get(keyOf(child))?.shift();
    if (match) morph(match, child);
    return match ?? child;
  }));
}

function keyOf(node) {
  return node.getAttribute?.("id") ?? `${node.nodeName} ${node.classList?.[0]} ${node.classList?.contains("gate")}`;
}

// Gives `parent` exactly these children, and moves as few as possible.
function arrange(parent, children) {
  const wanted = new Set(children);
  for (const child of [...parent.childNodes]) if (!wanted.has(child)) child.remove();
  let next = parent.firstChild;
  for (const child of children) {
    if (child === next) next = next.nextSibling;
    else parent.insertBefore(child, next);
  }
}

function positions() {
  return new Map(all("main .button").map((button) => [button, button.getBoundingClientRect()]));
}

function overlap(one, other) {
  return one.left < other.right && other.left < one.right && one.top < other.bottom && other.top < one.bottom;
}

// Runs a change that the user did not cause, and notes which buttons it has put in a new place. A button that
// keeps the focus is still the one that the user chose.
function trackingButtons(change) {
  const before = positions();
  change();
  for (const [button, box] of positions()) {
    const old = before.get(button);
    if (button === document.activeElement || (old && Math.hypot(old.x - box.x, old.y - box.y) < 1)) continue;
    movedAt.set(button, performance.now());
    if ([...before].some(([other, place]) => other !== button && overlap(place, box))) replacements.add(button);
  }
}

function apply(update) {
  const focused = document.activeElement;
  const region = focused.closest("li[id], section[id]");
  const template = document.createElement("template");
  const nodes = new Map(Object.values(update.order).flat().map((id) => [id, byId(id)]));
  for (const [id, html] of Object.entries(update.html)) {
    template.innerHTML = html;
    if (nodes.get(id)) morph(nodes.get(id), template.content.firstChild);
    else nodes.set(id, template.content.firstChild);
  }
  for (const [name, ids] of Object.entries(update.order)) arrange(byId(name), ids.map((id) => nodes.get(id)));
  digest = update.digest;
  refresh();
  if (document.activeElement !== focused) {
    // If the focused control is gone, the focus goes to its row or card, and never to another button.
    if (!focused.isConnected && region) region.tabIndex = -1;
    (focused.isConnected ? focused : region)?.focus({preventScroll: true});
  }
}

// Hides the buttons of a release that has replaced the one on the screen, until the user has acknowledged that.
function guardButtons() {
  for (const box of all(".actions")) {
    const {rollout, release} = box.dataset;
    if (!seenReleases.has(rollout)) seenReleases.set(rollout, release);
    const isSame = seenReleases.get(rollout) === release;
    box.querySelector(".changed").hidden = isSame;
    box.querySelector(".buttons").hidden = !isSame;
  }
}

function applyFilter() {
  const words = filter.value.toLowerCase().split(/\s+/);
  for (const group of all(".group")) {
    const rows = all("li", group);
    for (const row of rows) row.hidden = !words.every((word) => row.dataset.text.includes(word));
    const count = rows.filter((row) => !row.hidden).length;
    group.querySelector(".count").textContent = count;
    group.hidden = !count;
  }
  byId("no-match").hidden = !filter.value.trim() || all(".group").some((group) => !group.hidden);
  const waiting = all("#group-down li, #group-action li").length;
  document.title = waiting ? `(${waiting}) ${title}` : title;
}

// Returns a duration in its two largest units, such as "1 h 59 min", or "" if it is under a minute.
function duration(seconds) {
  const minutes = Math.floor(seconds / 60);
  const parts = [[Math.floor(minutes / 1440), "d"], [Math.floor(minutes / 60) % 24, "h"], [minutes % 60, "min"]];
  return parts.slice(0, minutes < 1440 ? 3 : 2).filter(([count]) => count).flat().join(" ");
}

function showTimes() {
  for (const time of all("time:not(.exact)")) {
    const seconds = (Date.now() - Date.parse(time.dateTime)) / 1000;
    const span = duration(Math.abs(seconds));
    const text = seconds < -2 ? `in ${span || "under a minute"}` : span ? `${span} ago` : "just now";
    if (time.textContent !== text) time.textContent = text;
  }
}

// The reply to a command describes the state in which it was sent, so it must not outlast that state.
function expireResult() {
  const sent = byId("sent");
  if (!sent) return;
  const {release, stage} = byId("summary")?.dataset ?? {};
  if (release && firstRelease && release !== firstRelease) return sent.remove();
  if (stage !== firstStage) sent.textContent = sent.dataset.brief;
  if (sent.textContent === sent.dataset.brief) sentTimer ??= setTimeout(trackingButtons, BRIEF_MS, () => sent.remove());
}

function refresh() {
  expireResult();
  if (!refusedForm?.isConnected) byId("moved").hidden = true;
  guardButtons();
  showTimes();
  if (filter) applyFilter();
}

function showConnection(isLive) {
  const isCurrent = isLive && !byId("problem-0") && !byId("unobserved");
  connection.textContent = isCurrent ? "Live" : isLive ? "Out of date" : "Disconnected";
  connection.className = `connection ${isCurrent ? "good" : "bad"}`;
  const offline = byId("offline");
  if (!isLive && offline.hidden) {
    const at = heardAt.toISOString().slice(0, 19).replace("T", " ");
    offline.textContent = `Connection lost. This page shows the state at ${at} UTC, and keeps ` +
      "trying to reconnect. If bluegreen dashboard was restarted, open the new address that it printed.";
  }
  offline.hidden = isLive;
}

function disconnect() {
  stream?.close();
  clearTimeout(timer);
}

function reconnect() {
  disconnect();
  showConnection(false);
  timer = setTimeout(connect, 2000);
}

function connect() {
  disconnect();
  if (document.hidden) return; // A browser allows only six connections to a host, and each stream takes one.
  stream = new EventSource(`${connection.dataset.events}?digest=${digest}`);
  timer = setTimeout(reconnect, SILENCE_MS);
  stream.onerror = reconnect;
  stream.onmessage = (event) => {
    const update = JSON.parse(event.data);
    if (update.digest) trackingButtons(() => apply(update));
    heardAt = new Date();
    showConnection(true);
    clearTimeout(timer);
    timer = setTimeout(reconnect, SILENCE_MS);
  };
}

document.addEventListener("submit", (event) => {
  const form = event.target;
  if (form.method !== "post") return event.preventDefault(); // The filter has been applied already.
  const now = performance.now();
  if (now - sentAt < SETTLE_MS) return event.preventDefault(); // The second half of a double click.
  // A confirmation is never guarded: the user has opened it, and an update removes it if its meaning changes.
  const button = form.querySelector(":scope > button");
  if (replacements.delete(button)) movedAt.set(button, now); // A double click must not get past the warning.
  if (now - (movedAt.get(button) ?? -Infinity) < SETTLE_MS) {
    event.preventDefault();
    refusedForm = form;
    byId("moved").textContent = "Nothing was sent, because the page changed before you pressed the button. " +
      "Check the release, and press it again.";
    byId("moved").hidden = false;
  } else sentAt = now;
});
document.addEventListener("click", (event) => {
  byId("moved").hidden = true;
  const box = event.target.closest(".changed button")?.closest(".actions");
  if (!box) return;
  seenReleases.set(box.dataset.rollout, box.dataset.release);
  trackingButtons(guardButtons);
  for (const button of all("button", box)) replacements.delete(button); // The user has asked for these.
  box.tabIndex = -1;
  box.focus();
});
document.addEventListener("keydown", (event) => {
  const confirmation = event.target.closest(".confirm[open]");
  if (event.key === "Escape" && confirmation) {
    confirmation.open = false;
    confirmation.firstChild.focus();
  }
});
document.addEventListener("visibilitychange", () => {
  connection.textContent = "Updating…";
  connection.className = "connection";
  connect();
});
filter?.addEventListener("input", applyFilter);
if (byId("sent")) {
  history.replaceState(null, "", location.pathname);
  for (const button of all("form > button")) movedAt.set(button, performance.now()); // A slow double click ends here.
}
setInterval(showTimes, 10000);
refresh();
connect();
