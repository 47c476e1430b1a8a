package gateway

import (
	"time"

	"weir/gateway/auth"
	"weir/gateway/policy"
	"weir/gateway/policy/quota"
	"weir/internal/base/credential"
	"weir/internal/base/mono"
	"weir/internal/config"
)

// IsAuthLimit reports whether name is one of the limits that [Gateway.Suspects] lists as a policy.
func IsAuthLimit(name string) bool { return name == auth.FailureLimit || name == auth.GuessLimit }

// Suspects returns the addresses that have sent this gateway wrong keys, tokens or passwords in the last minute. Each looks like
// the key of a local policy. The most refused come first.
func (g *Gateway) Suspects(now mono.Time) (all []policy.Activity) {
	s := g.Snapshot()
	for _, suspect := range g.auth.Suspects() {
		rate := suspect.Limiter.Spec().Rate
		left := suspect.Limiter.Peek(suspect.Key, 0, now)
		allowed, refused, _ := suspect.Limiter.Counts(suspect.Key)
		a := policy.Activity{
			Key:              suspect.Name,
			Policy:           suspect.LimitName,
			WrongCredentials: true,
			Mode:             "enforce",
			Action:           "reject",
			Algorithm:        "token_bucket",
			Scope:            "local",
			Limit:            rate.N,
			Window:           config.Window{Every: rate.Per}.String(),
			Burst:            rate.Burst,
			Remaining:        policy.Remainder(left.Left),
			ResetAfterMS:     policy.Millis(left.Reset),
			Allowed:          uint64(allowed),
			Refused:          uint64(refused),
			Rate1m:           policy.Rates(suspect.Rate),
			Recent:           policy.Recent(suspect.Recent),
			Rate1h:           policy.Rates(suspect.LastHour()),
			Spent1m:          suspect.Rate.Allowed,
			Bucket:           quota.Bucket{Identity: suspect.Count, Hash: suspect.Key, Node: s.Conf.Node.Name},
			Cost:             1,
			PerSecond:        float64(rate.N) / rate.Per.Seconds(),
			Watched:          suspect.First.Wall(),
			Seen:             suspect.Seen.Wall(),
		}
		if s.Rules.HidesClient {
			a.Key = string(s.Rules.AppendHash(nil, a.Key)[:credential.ShortHash])
		}
		if suspect.Rate.Refused > 0 {
			a.LimitedSince = suspect.LimitedSince().Wall().UTC().Truncate(time.Second)
			a.LastRefused = suspect.LastRefused().Wall()
		}
		all = append(all, a)
	}
	return all
}
