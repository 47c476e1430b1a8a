package overview

import (
	"net/netip"
	"strings"

	"weir/internal/base/printable"
	"weir/internal/telemetry/finding"
)

// namedSuspects is how many addresses with wrong credentials the status names.
const namedSuspects = 4

// judgeSuspects adds the address that is refused most for wrong credentials, and names the next few. The notice is
// routine, because the gateway already limits these addresses.
func (f *facts) judgeSuspects() {
	var worst *Key
	var others []string
	seen := map[string]bool{} // an address may be over several limits
	refused := 0.0
	for i := range f.keys {
		k := &f.keys[i]
		if !k.WrongCredentials || k.UntrustedProxy || k.Severity == Well {
			continue
		}
		if worst == nil {
			worst = k
		}
		if k.Key == worst.Key {
			refused += k.Rate1m.Refused
		} else if !seen[k.Key] {
			seen[k.Key] = true
			others = append(others, k.Key)
		}
	}
	if worst == nil {
		return
	}
	more := printable.Clause(len(others), "more address is doing so", "more addresses are doing so")
	if len(others) >= namedSuspects {
		more += ", including " + strings.Join(others[:namedSuspects-1], ", ")
	} else if len(others) > 0 {
		more += ": " + strings.Join(others, ", ")
	}
	f.add(finding.WrongCredentials, finding.Labels{"key": worst.Key, "rate": number(refused)}, worst.LimitedSince, worst.adviseOnSuspect(), more)
}

// adviseOnSuspect says what to do about an address that is limited for wrong credentials.
func (k *Key) adviseOnSuspect() string {
	const cause = "The client is guessing credentials, or its API key, token or password is misconfigured."
	if _, err := netip.ParseAddr(k.Key); err != nil { // it is a hash, because addresses are secret
		return cause
	}
	return cause + " Block all its requests with weir block ip=" + k.Key + "."
}
