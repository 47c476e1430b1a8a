package tls

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/acme"
)

// strictAuthority limits failed validations, and accepts an external account binding only once.
type strictAuthority struct {
	working   string // the challenge type that succeeds
	allowance int    // of failed validations
	tried     []string
	status    string // of the current authorization
	accounts  int
}

func (a *strictAuthority) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Replay-Nonce", rand.Text())
	w.Header().Set("Location", "https://acme.test/created")
	refuse := func(status int, problem string) {
		w.Header().Set("Retry-After", "720")
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"type": "urn:ietf:params:acme:error:%s"}`, problem)
	}
	switch step := path.Base(r.URL.Path); {
	case step == "dir":
		fmt.Fprint(w, `{"newOrder": "https://acme.test/order", "newNonce": "https://acme.test/nonce", "newAccount": "https://acme.test/account"}`)
	case step == "nonce":
	case step == "account":
		var signed struct{ Payload string }
		json.NewDecoder(r.Body).Decode(&signed)
		payload, _ := base64.RawURLEncoding.DecodeString(signed.Payload)
		switch isBound := strings.Contains(string(payload), "externalAccountBinding"); {
		case isBound && a.accounts > 0:
			refuse(http.StatusUnauthorized, "unauthorized")
		case isBound:
			a.accounts++
			w.WriteHeader(http.StatusCreated)
			fmt.Fprint(w, "{}")
		case a.accounts > 0:
			fmt.Fprint(w, "{}")
		default:
			refuse(http.StatusBadRequest, "accountDoesNotExist")
		}
	case step == "order" && a.allowance == 0:
		refuse(http.StatusTooManyRequests, "rateLimited")
	case step == "order":
		a.status = acme.StatusPending
		w.WriteHeader(http.StatusCreated)
		fmt.Fprint(w, `{"authorizations": ["https://acme.test/authorization"]}`)
	case step == "authorization":
		const challenge = `{"type": "%[2]s", "url": "https://acme.test/%[2]s", "token": "t", "status": %[1]q, "error": {"detail": "a firewall"}}`
		fmt.Fprintf(w, `{"status": %q, "challenges": [%s, %s]}`, a.status,
			fmt.Sprintf(challenge, a.status, challengeALPN), fmt.Sprintf(challenge, a.status, challengeHTTP))
	default:
		a.tried = append(a.tried, step)
		a.status = acme.StatusValid
		if step != a.working {
			a.status = acme.StatusInvalid
			a.allowance--
		}
		fmt.Fprint(w, "{}")
	}
	return w.Result(), nil
}

// orderAfterRestart returns an order of a gateway that has just started.
func (a *strictAuthority) orderAfterRestart(t *testing.T, o ACMEOptions) *order {
	o.Domains = []string{"a.example"}
	k := acmeStore(t, o, nil).view.Load().acme.keepers["a.example"]
	lease := k.acquire(t.Context(), parseOrder(k.store.Get(orderName("a.example"))))
	key, err := k.accountKey(t.Context(), k.store)
	must(t, err)
	client := &acme.Client{Key: key, DirectoryURL: "https://acme.test/dir", HTTPClient: &http.Client{Transport: a}, RetryBackoff: k.net.backoff}
	return &order{acmeClient: k.acmeClient, client: client, lease: lease, names: k.names}
}

func TestChallengeHistoryOutlivesARestart(t *testing.T) {
	for name, o := range map[string]ACMEOptions{"disk": {CacheDir: t.TempDir()}, "fleet": {Shared: new(memoryStore)}} {
		synctest.Test(t, func(t *testing.T) {
			for i, step := range []struct {
				working   string
				allowance int
				tried     string
				cause     string // in the error; empty for a success
			}{
				{challengeHTTP, 1, "tls-alpn-01", "a firewall"},
				{challengeHTTP, 0, "", "a firewall"},
				{challengeHTTP, 1, "http-01", ""},
				{challengeHTTP, 0, "", "rateLimited"},
				{challengeHTTP, 5, "http-01", ""},
				{challengeALPN, 5, "http-01 tls-alpn-01", ""},
				{"", 5, "tls-alpn-01 http-01", "a firewall"},
			} {
				authority := &strictAuthority{working: step.working, allowance: step.allowance, accounts: 1}
				_, err := authority.orderAfterRestart(t, o).authorize(t.Context())
				tried, text := strings.Join(authority.tried, " "), fmt.Sprint(err)
				hasCause := strings.Contains(text, step.cause) && strings.Contains(text, "a firewall") == (step.cause == "a firewall")
				if tried != step.tried || (err == nil) != (step.cause == "") || !hasCause {
					t.Errorf("%s, step %d: tried %q, and got %v", name, i, tried, err)
				}
				if err != nil && authority.allowance == 0 && explainOrder(err).retryAfter != 12*time.Minute {
					t.Errorf("%s, step %d: the rate limit is not honoured", name, i)
				}
			}
		})
	}
}

func TestBindingIsUsedOnlyOnce(t *testing.T) {
	authority := new(strictAuthority)
	options := ACMEOptions{CacheDir: t.TempDir(), EABKeyID: "id", EABKey: []byte("key")}
	for range 2 {
		o := authority.orderAfterRestart(t, options)
		must(t, o.signIn(t.Context(), o.client, o.store))
		if authority.accounts != 1 || o.client.KID == "" {
			t.Errorf("there are %d accounts, and the client has %q", authority.accounts, o.client.KID)
		}
	}
}
