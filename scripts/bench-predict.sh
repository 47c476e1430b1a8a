#!/bin/sh
# Writes bin/predict.md, and fails afterwards if a test did.
set -u
load=$(cut -d' ' -f1 /proc/loadavg)
failed=
simulated=$(${GO:-go} test ./shaping/predict -run '^TestSimulation$' -count 1 -v) || failed=1
random=$(WEIR_PREDICT_FULL=1 ${GO:-go} test ./shaping/predict -run '^TestRandomLosses$' -count 1 -v) || failed=1
real=$(WEIR_PREDICT_FULL=1 ${GO:-go} test ./tests/overload -run '^TestLongPredictDays$' -count 1 -v) || failed=1

table() {
	echo '| Algorithm | Forecast | Sent | Refused, off | Refused, on | Slow, off | Slow, on |'
	echo '|---|---|--:|--:|--:|--:|--:|'
	echo "$1" | grep '^|'
}

cat >bin/predict.md <<END
# Prediction

\`make bench-predict\` compares results with prediction off and on.
This run had $(nproc) cores ($(sed -n 's/^model name.*: //p' /proc/cpuinfo | head -1)) and began at a load average of $load.

The upstream has 250 workers that take 200 ms ± 20%, and an unbounded queue. On a typical morning, random arrivals rise from 50 to 550
per second within 3 s. A request is *slow* if it spends over 400 ms at the upstream, which indicates overload.

\`limit\` is an adaptive rate limit of 300 per second with a burst of 60. The others are adaptive concurrency limits with default settings.
The gateway restarts each night unless a row says otherwise.

## Simulation

The forecast is based on three typical days. Each row sums three mornings of 40 s with fixed seeds. The controllers and permits use
weir's real code. The token bucket, the queue and the load signals are modeled.

$(table "$simulated")

## Random capacity loss

Each algorithm runs 100 simulated cases of three mornings, with 5 to 130 workers, a peak of 400 to 800 requests per second, and a ramp of up to 20 s.
The last column is the largest increase in one case, as a share of its requests. The test fails if prediction increases the total of
refused and slow requests in any case.

| Algorithm | Requests | Off | On | Cases that got worse | Largest increase |
|---|---|--:|--:|--:|--:|
$(echo "$random" | grep '^|')

## Real gateways

Two gateways get the same requests at the same time, each in front of its own HTTP server. The rows are consecutive days on the replay
clock, with 12 s of ramp and peak each. The first day has no forecast, so its differences are noise.

$(table "$real")
END
[ -z "$failed" ] || { printf '%s\n' "$simulated" "$random" "$real" >&2; exit 1; }
