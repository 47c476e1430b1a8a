CREATE TABLE weir_usage_identity AS SELECT gen_random_uuid() AS id;

CREATE TABLE weir_usage_payers (
    payer_id   uuid PRIMARY KEY,
    dimensions jsonb NOT NULL,
    last_day   date NOT NULL
);

CREATE TABLE weir_usage_periods (
    period_id  integer GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    starts     timestamptz NOT NULL,
    ends       timestamptz NOT NULL,
    day        date NOT NULL,
    day_starts timestamptz NOT NULL,
    day_ends   timestamptz NOT NULL,
    is_day     boolean GENERATED ALWAYS AS (starts = day_starts AND ends = day_ends) STORED,
    folded     boolean NOT NULL DEFAULT false,
    UNIQUE (day_starts, day_ends, starts, ends)
);

-- Free room in each page lets an update leave the index alone.
CREATE TABLE weir_usage_totals (
    period_id integer,
    payer_id  uuid,
    requests  bigint NOT NULL,
    refused   bigint NOT NULL,
    errors    bigint NOT NULL,
    units     bigint NOT NULL,
    bytes_in  bigint NOT NULL,
    bytes_out bigint NOT NULL,
    seconds   numeric NOT NULL,
    PRIMARY KEY (period_id, payer_id)
) WITH (fillfactor = 70);

CREATE TABLE weir_usage_sums (
    LIKE weir_usage_totals,
    route  text COLLATE "C",
    policy text COLLATE "C",
    PRIMARY KEY (period_id, payer_id, route, policy)
) WITH (fillfactor = 85);

CREATE TABLE weir_usage_journals (
    journal  text PRIMARY KEY,
    gateway  text NOT NULL,
    taken    jsonb NOT NULL,
    taken_at timestamptz NOT NULL DEFAULT now()
);

CREATE TABLE weir_usage_deleted (day_ends timestamptz PRIMARY KEY);

CREATE TABLE weir_usage_imports (history text, part text, PRIMARY KEY (history, part));
