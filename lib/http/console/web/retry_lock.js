// Lets one retry of a queue run at a time. The lock is that of `chronik-ctl group retry`; retry_lock.c describes it.

import { Refusal } from './api.js';
import { retryGroupOf } from './dead_letters.js';
import { asSentence } from './format.js';
import { sendOnce } from './requests.js';

const HEARTBEAT_MS = 2000;
const ADVICE = 'No job was sent. Retry after its end, or half a minute after it was cut off';

// Runs `work` with the lock's {member, generation}, which its commits must carry.
// The requests take no signal, so a closed dialog releases the lock too. A lock that is not released expires.
export async function withRetryLock(group, work) {
  const path = `_page/lock/${encodeURIComponent(retryGroupOf(group))}`;
  const send = (step, query) => sendOnce('POST', `${path}/${step}?${new URLSearchParams(query)}`);
  const joined = await send('join').catch(error => {
    throw error.status === 409 ? new Refusal(`${asSentence(error.message)} ${ADVICE}`) : error;
  });
  const holder = await joined.json();

  // A lost lock shows at the next commit.
  const timer = setInterval(() => send('heartbeat', holder).catch(() => {}), HEARTBEAT_MS);
  try {
    await send('sync', holder);
    return await work(holder);
  } finally {
    clearInterval(timer);
    await send('leave', { member: holder.member }).catch(() => {});
  }
}
