// The parts of the admin API's responses that the console reads. Times are RFC 3339.

/** GET /api/v1/NAME */
interface Responses {
  backpressure: { load_threshold?: number; load?: { known: boolean; level: number; signals: Record<string, { known: boolean; load: number }> } };
  changes: Change[];
  cluster: Cluster;
  config: { dimensions: { name: string; from: string; secret: boolean }[] | null };
  control: Control;
  forecast: { quotas: Quota[] };
  history: { step_s: number; until: string; nodes?: string[] } & Record<'served' | 'limited' | 'no_room' | 'failed' | 'p99_ms', Series>;
  keys: Key[];
  metrics: { policies: { policy: string; rate_1m?: Rate | null }[] };
  policies: Policy[];
  pools: Pool[];
  routes: { path?: string; hosts?: string[]; methods?: string[]; policies?: string[] }[];
  status: { node: string; level: number; headline: string; unreachable?: string[]; problems: Problem[] };
  whoami: { name: string; role: string };
}
type Series = (number | null)[];
type Rate = { allowed: number; refused: number };
type Problem = { level: number; area: string; href: string; title: [name: string, rest: string, prefix: string]; why: string; since?: string };
type Limit = { algorithm: string; mode: string; limit: number | string; window?: string; parent?: string };
interface Policy extends Limit {
  name: string;
  dimensions: string[];
  burst?: number | string;
  scope: 'local' | 'cluster' | 'strict';
  action: 'reject' | 'queue' | 'tag';
  max_wait: string;
  routes: string[];
  when: string;
  overrides: { when: string; limit: number | string }[];
  source: string;
  durable: boolean;
  excess?: { bound: number; seen: number };
}
interface Key extends Limit {
  key: string;
  policy: string;
  limit: number;
  remaining: number | null;
  reset_after_ms: number;
  rate_1m?: Rate | null;
  spent_1m?: number;
  advice?: string;
}
type Quota = { policy: string; key: string; summary: string; used: number; limit: number; exhausted: boolean; resets: string; runs_out: string | null };
type Seats = { seats: number; seats_in_use: number; healthy: number; endpoints: Endpoint[] };
interface Pool extends Seats {
  name: string;
  waiting: number;
  queue?: { delay_ms: number; waiting_by_priority: Record<string, number> };
}
interface Endpoint {
  name: string;
  address: string;
  zone?: string;
  state: string;
  since: string;
  breaker: string;
  reason?: string;
  retry_at?: string;
  in_flight: number;
  ewma_ms: number;
  rate_1m?: { requests: number; failures: number };
}
type Cluster = { enabled: boolean; share: number; members?: Member[] };
type Member = { name: string; self?: boolean; state: string; since: string; config?: string; lag_ms: number; rtt_ms?: number; lost_frames: number };
interface Control {
  backend: string;
  health: string;
  leader?: string;
  revision: number;
  warnings: string[] | null;
  gateways: { name: string; health: string; applied: number; misfit_count: number }[];
}
interface Change {
  time: string;
  who: string;
  node: string;
  action: string;
  result: string;
  detail?: string;
  note?: string;
  diff?: { path: string; old: unknown; new: unknown }[];
}

/** POST /api/v1/policies/NAME/simulate */
interface Simulation {
  requests: number;
  step_s: number;
  now: { refused: number };
  then: { refused: number };
  keys: SimulatedKey[];
  pool?: { name: string; more_per_s: number; full: boolean };
  covered: { seconds: number; notes?: string[] };
}
type SimulatedKey = { key: string; limit: number; requests: number; refused_now: number; refused_then: number; asked: number[]; passed: number[] };

/** POST /api/v1/explain */
interface Explanation {
  verdict: string;
  status?: number;
  detail?: string;
  route?: string;
  considered?: { route: string; matched: boolean; why?: string }[];
  dimensions?: Record<string, string>;
  policies?: ExplainedPolicy[];
  pools?: ExplainedPool[];
  cache?: string;
  answer?: string;
  upstream?: string;
}
interface ExplainedPolicy extends Limit {
  policy: string;
  applies: boolean;
  why?: string;
  action: string;
  limit: number;
  burst: number;
  allowed: boolean;
  remaining: number;
  retry_after_ms?: number;
  wait_ms?: number;
}
interface ExplainedPool extends Seats {
  pool: string;
  share: number;
  queue?: { refused?: string; at_once?: boolean; before?: number };
}
