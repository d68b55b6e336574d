/// <reference types="node" />

/** Starts a broker without data. With `test`, it checks that test's faults, and ends with it. */
export function start(settings?: Settings & { test?: TestContext }): Promise<Broker>;

/** Returns the broker of `chronik-broker -- COMMAND`. It lacks `listeners` and `addresses`, and cannot be stopped. */
export function connect(): Broker;

/** Resets a broker for a test of node:test, and checks that test's faults at its end. */
export function share(broker: Broker, test: TestContext): Promise<void>;

/** The broker has not started, or cannot take a command. After a failed start, the message has the node's log. */
export class StartError extends Error {}

/** The broker has refused a control, or a wait has timed out. */
export class ControlError extends Error {
  /** HTTP's status: 408 after a timeout, and 0 without a response. */
  status: number;
}

export interface Settings {
  /** 1, the default, or at least 3. */
  nodes?: number;
  /** chronikd's or Kafka's, such as `{ 'num.partitions': 3 }`. */
  options?: Record<string, string | number | boolean | undefined>;
  /** How long a start may take; by default a minute. */
  timeoutMs?: number;
}

/** The argument of a test function in node:test. */
export interface TestContext {
  after(hook: () => Promise<void>): void;
  readonly signal: AbortSignal;
  readonly passed?: boolean;
}

/** A method with the argument `node` acts on the node with that id, or on all. */
export interface Broker extends Controls {
  /** `host:port` of each node, as KafkaJS takes them. */
  readonly brokers: string[];
  /** The same with commas, for `bootstrap.servers`. */
  readonly bootstrapServers: string;
  /** The bootstrap servers of each name in the option `listeners`. */
  readonly listeners: Record<string, string>;
  readonly schemaRegistryUrl: string;
  readonly httpUrl: string;
  /** The value for the header `X-API-Key`. */
  readonly adminKey: string;
  /** All ports of each node, as in `addresses[1].sql`. */
  readonly addresses: Record<number, Record<string, string>>;

  /** Ends as in a crash, with SIGKILL. */
  kill(node?: number): Promise<void>;
  /** Shuts down gracefully. */
  stop(node?: number): Promise<void>;
  /** Brings nodes back with the same addresses and data. */
  start(node?: number): Promise<void>;
  restart(node?: number): Promise<void>;
  /** Returns the lines that the nodes have logged so far. */
  log(node?: number): Promise<string>;
  /** Ends all nodes, and deletes their data. The broker of a whole run stays. */
  close(): Promise<void>;
}

/** The members of arguments and results are those of chronik-controls(7). */
export interface Controls {
  /** Gives matching requests an error, a delay or a lost response. The test fails if that never happens. */
  fault(rule: Rule): Promise<Fault>;
  /** Injects faults that any Kafka may show, and returns the seed. */
  chaos(members?: { seed?: number }): Promise<number>;
  /** Looks for records with equal key and value, or with an equal `header`. Fails if no fault has fired. */
  report(members?: { topic?: string; header?: string }): Promise<Report>;
  /** Removes all faults, and ends chaos. It then fails if one of them never fired. */
  clear(): Promise<void>;
  /** Fails if a rule of fault() has never fired, or if chaos has injected nothing. */
  verify(): Promise<void>;
  /** Waits until a group has its partitions, fetches from all, or has committed all records. */
  wait(members: {
    group: string;
    until: 'stable' | 'ready' | 'drained';
    members?: number;
    timeout_ms?: number;
  }): Promise<Group>;
  /** Empties all topics under running clients, and removes all faults. Returns the groups that were lagging. */
  reset(): Promise<string[]>;
  /** Moves a partition's leader, or a group's coordinator, to another node of a cluster. Returns that node. */
  move(members: ({ topic: string; partition: number } | { group: string }) & { node?: number }): Promise<number>;
  /** Makes the members of a classic group join again. */
  rebalance(members: { group: string }): Promise<void>;
  /** Removes a member from its group, and returns its id. */
  evict(members: { group: string; member?: string; client_id?: string }): Promise<string>;
  /** Returns all committed records. It waits for `min` of them, and gives fewer after the timeout of 10 s. */
  records(topic: string, options?: { min?: number; timeout_ms?: number; raw?: boolean }): Promise<StoredRecord[]>;
  /** Stores text and bytes as they are, and other data as JSON, which the topic's schema encodes. */
  send(topic: string, value: unknown, options?: SendOptions): Promise<Position>;
  /** Posts the members to /_test/VERB, and returns the response. */
  control(verb: string, members?: Json): Promise<Json>;
}

export interface Rule {
  /** The request's name in Kafka's protocol, such as `Produce` or `OffsetCommit`. */
  api: string;
  topic?: string;
  partition?: number;
  group?: string;
  transactional_id?: string;
  client_id?: string;
  node?: number;
  /** So many matching requests pass first. */
  skip?: number;
  /** How often the rule fires; by default once. */
  count?: number;
  /** The name of one of Kafka's errors, such as `NOT_ENOUGH_REPLICAS`. */
  error?: string;
  delay_ms?: number;
  /** Closes the connection in place of the response. */
  drop?: boolean;
  /** Before the request takes effect, which is the default, or after it. */
  when?: 'before' | 'after';
}

export interface Fault {
  readonly id: number;
  /** Waits until the rule has fired `count` times; by default for 10 s. */
  wait(options?: { timeout_ms?: number }): Promise<void>;
  /** Returns how often the rule has fired. */
  fired(): Promise<number>;
  /** Removes the rule. It then fails if that was a fault which never fired. */
  clear(): Promise<void>;
}

export interface Report {
  seed: number | null;
  faults: (Rule & { id: number; fired: number; chaos: boolean })[];
  redelivered: { group: string; topic: string; partition: number; first_offset: number; last_offset: number }[];
  /** Always empty: a group without a redelivery fails the report. */
  spared: string[];
  duplicates: { topic: string; key?: string | null; value?: string | null; header?: string; records: Position[] }[];
}

export interface Group {
  type: string;
  state: string;
  members: { member: string; client_id: string; partitions: { topic: string; partition: number }[] }[];
}

export interface Position {
  partition: number;
  offset: number;
}

/** Keys and values are text, or a Buffer if they are not UTF-8. Those with a schema are decoded to JSON text. */
export interface StoredRecord extends Position {
  timestamp: number;
  key: string | Buffer | null;
  value: string | Buffer | null;
  headers: [string, string | Buffer | null][];
}

export interface SendOptions {
  key?: unknown;
  headers?: Record<string, string | Uint8Array | null> | [string, string | Uint8Array | null][];
  partition?: number;
}

export type Json = Record<string, any>;
