// Prints each event of the address as a line: [type, data, id].
// The type "closed" means that the EventSource has given up.
const source = new globalThis.EventSource(process.argv[2]);
// The timer of a reconnection does not keep Node running.
const alive = setInterval(() => {}, 60000);

for (const type of ['message', 'position', 'skipped', 'stalled', 'error']) {
  source.addEventListener(type, event => {
    const closed = source.readyState === source.CLOSED;
    const data = event.data ? JSON.parse(event.data) : null;
    console.log(JSON.stringify([closed ? 'closed' : type, data, event.lastEventId]));
    if (closed) clearInterval(alive);
  });
}
