// The parts of the admin API's responses that the console reads. Times are RFC 3339.

/** GET /api/v1/NAME */
interface Responses {
  alerts: {
    alerts: Alert[];
    resolved: Alert[];
    silences: Silence[];
    receivers: { name: string; pending: number; error?: string }[];
  };
  anomalies: { enabled: boolean; series: number; series_learning: number; anomalies: AnomalySummary[] };
  backpressure: Backpressure;
  blocks: Block[];
  changes: Change[];
  cluster: Cluster;
  config: {
    dimensions: { name: string; from: string; secret: boolean }[] | null;
    default_scope?: string;
    plans?: { name: string; prices?: { currency: string }[] | null }[];
    prices?: { currency: string }[] | null;
    usage: { by: string[] | null; timezone: string };
  };
  control: Control;
  customers: { customers: CustomerSummary[]; total: number; next?: string };
  forecast: { quotas: Quota[] };
  history: { step_s: number; until: string; nodes?: string[] } & Record<
    'served' | 'limited' | 'no_room' | 'refused' | 'failed' | 'abandoned' | 'p99_ms',
    Series
  >;
  invoice: { invoices: Invoice[] };
  'invoice/top': TopInvoices;
  keys: Key[];
  listeners: { listeners: Listener[]; certificates: Certificate[] };
  metrics: { policies: { policy: string; rate_1m?: Rate | null }[] };
  penalties: { penalties: Penalty[]; total: number };
  plans: { plans: Plan[]; currencies?: Record<string, string> };
  policies: Policy[];
  pools: Pool[];
  refusals: Refusals;
  routes: Route[];
  status: {
    node: string;
    level: number;
    headline: string;
    unreachable?: string[];
    problems: Problem[];
    grouped?: Problem[];
    tenants?: Record<string, Tenant[]>;
  };
  switches: Switch[];
  usage: UsageReport;
  'usage/gaps': { gaps: Gap[] };
  'usage/top': UsageReport & { total: number };
  whoami: { name: string; role: string; restriction?: string };
}

/** GET /api/v1/NAME/ID */
interface Items {
  anomalies: AnomalyChart;
  'api-keys': APIKey;
  customers: CustomerDetails;
}
type Series = (number | null)[];
type Rate = { allowed: number; refused: number };
type Problem = {
  level: number;
  area: string;
  href: string;
  title: [name: string, rest: string, prefix: string];
  text: string;
  why: string;
  since?: string;
};
type Limit = {
  algorithm: string;
  mode: string;
  limit: number | string;
  window?: string;
  parent?: string;
  distinct?: string;
};
type Penalty = { key: string; policy: string; mode: string; gateway?: string; strikes: number; until: string };
interface Refusal {
  key: string;
  customer?: string;
  policy: string;
  first: string;
  last: string;
  count: number;
  mode: 'enforce' | 'shadow';
  reason: 'limited' | 'bad_request' | 'store_unavailable' | 'stream_paused' | 'stream_closed';
  limit: number;
  window?: string;
  currency?: string;
  source: string;
}
interface Refusals {
  refusals: Refusal[];
  total: number;
  others: { count: number; mode: 'enforce' | 'shadow' }[];
  missing: string[];
  notes?: string[];
}
interface Policy extends Limit {
  timezone?: string;
  name: string;
  dimensions: string[];
  burst?: number | string;
  scope: 'local' | 'cluster' | 'strict';
  action: 'reject' | 'queue' | 'tag';
  max_wait: string;
  order?: string;
  misfit?: { reason: string; in_force: boolean };
  cost: string;
  settle: string;
  derived_bursts?: Record<string, number | string>;
  /** The console adds this to a policy that charges prices. */
  currency?: string;
  routes: string[];
  when: string;
  overrides: { when: string; limit: number | string }[];
  source: string;
  durable: boolean;
  reset_when?: string;
  penalty?: string | { for: string; max?: string };
  adaptive?: { limit: number; factor: number; signal?: string; pool?: string };
  excess?: { bound: number; seen: number };
}
interface Key extends Limit {
  currency?: string;
  key: string;
  policy: string;
  limit: number;
  remaining: number | null;
  reset_after_ms: number;
  rate_1m?: Rate | null;
  spent_1m?: number;
  recent: { allowed: number; refused: number; seconds: number };
  burst: number;
  used_up?: boolean;
  limited_since?: string;
  advice?: string;
  gateways?: number;
  wrong_credentials?: boolean;
  untrusted_proxy?: boolean;
}
type Quota = {
  policy: string;
  key: string;
  summary: string;
  outlook?: string;
  used: number;
  limit: number;
  exhausted: boolean;
  resets?: string;
  runs_out: string | null;
  hours_watched: number;
};
type Pause = { left_ms: number; waiting: number };
type Seats = {
  seats: number;
  seats_in_use: number;
  waiting: number;
  healthy: number;
  endpoints: Endpoint[];
  pause?: Pause;
};
type FleetPermits = {
  coordinator: string;
  gateways: number;
  limit: number;
  in_flight: number;
  waiting: number;
  waiting_by_priority: Record<string, number> | null;
  problems?: string[];
};
type Tenant = { name: string; share: number; permits: number; waiting?: number; refused?: number };
interface Recent {
  requests: number;
  p50_ms: number;
  p99_ms: number;
  auth_ms: number;
  limits_ms: number;
  queue_ms: number;
  server_ms: number;
  abandoned: number;
  unanswered: number;
  gateway_429: number;
  endpoint_429: number;
  failed: number;
  shed: number;
}

interface Pool extends Seats {
  recent?: Recent;
  name: string;
  gateways: number;
  missing_gateways?: { gateway: string; reason: string }[];
  absent?: boolean;
  demand: number;
  demand_forecast?: number;
  shedding?: Record<string, number>;
  queue?: {
    delay_ms: number;
    waiting_by_priority: Record<string, number>;
    fleet?: FleetPermits;
    overload?: { state: string; text: string };
  };
}
interface Endpoint {
  name: string;
  address: string;
  zone?: string;
  state: string;
  verdict: string;
  since: string;
  failing_since?: string;
  breaker: string;
  reason?: string;
  retry_at?: string;
  in_flight: number;
  ewma_ms: number;
  rate_1m?: { requests: number; failures: number };
  /** The totals of all gateways. The other fields are this gateway's. */
  fleet?: Partial<Endpoint> & { streams: number; disagreement?: string };
}
/** The other keys are those of the configuration's section. */
interface Backpressure extends Record<string, unknown> {
  load_threshold?: number;
  by_api?: string[];
  'x-auto'?: Record<string, string>;
  load: {
    known: boolean;
    level: number;
    degraded: string[];
    worst?: string;
    worst_pool?: string;
    signals?: Record<string, Signal>;
  };
  shaping?: Shaping[];
}
type Signal = { known: boolean; value: number; load: number; share?: boolean; off?: boolean; error?: string };
type Shaping = {
  rule: string;
  direction: string;
  flows: number;
  rate: number;
  overrides?: { name: string; when?: string; rate: number; busy_flows: number; flow_rate?: number }[];
};
type Listener = { name: string; address: string; tls: boolean; protocols: string[]; connections: number };
type Certificate = { names: string[]; expires: string; file?: string };
type Cluster = { enabled: boolean; share: number; members?: Member[] };
type Member = {
  name: string;
  self?: boolean;
  state: string;
  since: string;
  config?: string;
  lag_ms: number;
  rtt_ms?: number;
  lost_frames: number;
};
interface Control {
  backend: string;
  health: string;
  leader?: string;
  members?: string[];
  revision: number;
  warnings: string[] | null;
  gateways: { name: string; health: string; applied: number; misfit_count: number }[];
}
type Difference = { path: string; old: unknown; new: unknown };
interface Change {
  id?: number;
  time: string;
  who: string;
  node: string;
  action: string;
  result: string;
  detail?: string;
  note?: string;
  diff?: Difference[];
}
type PathGroup = { name: string } & Record<'requests' | 'failed' | 'refused' | 'p50_ms' | 'p99_ms', number>;
type Route = {
  name: string;
  path?: string;
  when?: string;
  answers?: string;
  latency_target_ms?: number;
  recent?: Recent;
  path_groups?: PathGroup[];
  latency_target_1m?: { requests: number; met: number };
} & Partial<Record<'hosts' | 'methods' | 'pools' | 'policies' | 'auth' | 'guards', string[]>>;
type Switch = {
  name: string;
  state: string;
  share: string;
  by: string;
  off_above: number | string;
  routes?: string[];
  source: string;
  why: string;
  by_load?: boolean;
  misfit?: object;
};
type Block = {
  id: string;
  dimension: string;
  value: string;
  since: string;
  until?: string;
  who: string;
  note?: string;
  problem?: string;
};

interface CustomerSummary {
  name: string;
  plan: string;
  suspended: boolean;
  limits?: Record<string, { limit: number; burst?: number; until?: string }>;
  next?: { from: string; plan: string };
  since?: string;
  source: string;
  warnings?: string[];
}
interface CustomerDetails extends CustomerSummary {
  history: { from: string; plan: string }[];
  keys: APIKey[];
  key_count: number;
  left: Left[];
  top_ups?: TopUp[];
  refusals: Refusals;
  bill: { month: string; invoices: Invoice[]; complete: boolean; closed: boolean; error?: string };
}
type TopUp = {
  id: string;
  policy: string;
  units: number;
  currency?: string;
  state: string;
  created: string;
  until?: string;
};
type APIKey = {
  id: string;
  customer: string;
  name?: string;
  scopes?: string[];
  state: string;
  created?: string;
  expires?: string;
  last_used?: string;
  replaced_by?: string;
  source: string;
};
interface Left {
  currency?: string;
  topped_up?: number;
  overdrawn?: number;
  policy: string;
  limit: number;
  burst: number;
  window?: string;
  from: string;
  until?: string;
  scope: string;
  per?: string[];
  remaining: number | null;
  reset_after_ms: number;
}
type Plan = {
  name: string;
  customers: number;
  fee?: { amount: string; currency: string };
  next_fee?: { from: string; amount: string };
  currencies?: Record<string, string>;
  prices?: Price[];
  limits?: Record<string, number>;
  routes?: string[];
  special_terms?: boolean;
  latency_target_ms?: number;
};
type Price = {
  name: string;
  measure: string;
  unit?: string;
  currency: string;
  included?: number;
  price?: string;
  per: number;
  tiers?: { up_to?: number; price: string }[];
  routes?: string[];
};
type TopInvoices = {
  month: string;
  ended: boolean;
  closing?: { at: string; by?: string; note?: string };
  totals: Record<string, string>;
  count: number;
  matches: number;
  invoices: Invoice[];
  unpriced_requests: number;
  notices?: { detail: string }[];
  complete: boolean;
  gaps?: Gap[];
  accepted?: Gap[];
};
type Invoice = {
  number?: string;
  payer: Record<string, string>;
  details?: Record<string, string>;
  due?: string;
  currency: string;
  lines: InvoiceLine[];
  total: string;
};
type InvoiceLine = {
  name: string;
  measure: string;
  unit?: string;
  tier: number;
  quantity: number;
  price: string;
  per: number;
  amount: string;
  late?: string;
  plan?: string;
  trace?: { start: string; quantity: number }[];
};

type Measure = 'requests' | 'refused' | 'errors' | 'duration_ms';
type UsageRow = Record<Measure, number> & Record<string, string>;
type UsageReport = { from: string; to: string; rows: UsageRow[]; complete: boolean };
type Gap = {
  id?: string;
  gateway: string;
  kind: string;
  detail: string;
  requests?: number;
  fix?: string;
  accepted?: Record<'by' | 'at' | 'note', string>;
};

type Alert = {
  id: string;
  kind: string;
  labels: Record<string, string>;
  severity: string;
  summary: string;
  gateways: string[] | null;
  began: string;
  ended?: string;
  resolving?: boolean;
  silenced_by?: string;
};
type Silence = { id: string; match: Record<string, string>; until: string; who: string; note?: string };
type AnomalySummary = {
  id: string;
  status: string;
  summary: string;
  title: string;
  began: string;
  ended?: string;
  tenant?: string;
  event?: string;
  findings: Finding[];
};
type AnomalyChart = AnomalySummary & { interval_seconds: number; series: AnomalyPoint[][] };
type AnomalyPoint = { hour: string; value: number; usual?: Usual };
type Usual = { value: number; low: number; high: number };
type Finding = Usual & { kind: string; name: string; metric: string; usual: number };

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
type SimulatedKey = {
  key: string;
  limit: number;
  requests: number;
  refused_now: number;
  refused_then: number;
  asked: number[];
  passed: number[];
};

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
  penalized?: boolean;
  by_address?: string[];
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
  queue?: {
    refused?: string;
    at_once?: boolean;
    before?: number;
    fleet?: FleetPermits;
    work?: { tenant: string; tenants?: Tenant[] };
  };
}
