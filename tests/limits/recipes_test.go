package limits

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
	"weir/tests/servers"
)

// recipe returns the configuration in a section of the manual's page of recipes.
func recipe(t *testing.T, heading string) string {
	_, section, _ := strings.Cut(harness.ReadPage(t, "../docs/recipes.md"), "## "+heading+"\n")
	_, block, found := strings.Cut(section, "```yaml\n")
	if !found {
		t.Fatalf("there is no recipe %q", heading)
	}
	block, _, _ = strings.Cut(block, "```")
	return block
}

// site sends requests to its gateways in turn.
type site struct {
	t        *testing.T
	gateways []*harness.Weir
	sent     atomic.Int64
}

// startSite runs a recipe in front of a server.
func startSite(t *testing.T, gateways int, recipe, server string) *site {
	config := fmt.Sprintf("trusted_proxies: [127.0.0.1/32]\npools: [{name: api, endpoints: [{address: %q}]}]\n", server) + recipe
	if !strings.Contains("\n"+recipe, "\nroutes:") {
		config += "routes: [{name: api, pool: api}]\n"
	}
	return &site{t: t, gateways: harness.StartGateways(t, gateways, config)}
}

// onOneAndThree runs a test with a recipe in front of statusServer.
func onOneAndThree(t *testing.T, heading string, test func(s *site)) {
	t.Parallel()
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint(n, " gateways"), func(t *testing.T) {
			t.Parallel()
			test(startSite(t, n, recipe(t, heading), statusServer(t)))
		})
	}
}

// send sends a request such as "POST /login username=ann" with header fields such as "X-Status: 404". It follows no redirect.
func (s *site) send(request string, fields ...string) *http.Response {
	parts := append(strings.SplitN(request, " ", 3), "")
	w := s.gateways[int(s.sent.Add(1))%len(s.gateways)]
	req, err := http.NewRequest(parts[0], w.URL(parts[1]), strings.NewReader(parts[2]))
	harness.NoError(s.t, err)
	if strings.HasPrefix(parts[2], "{") {
		req.Header.Set("Content-Type", "application/json")
	} else if parts[2] != "" {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for _, field := range fields {
		name, value, _ := strings.Cut(field, ": ")
		req.Header.Set(name, value)
	}
	resp, err := keepAliveClient.Transport.RoundTrip(req)
	if err != nil {
		s.t.Error(err)
		return &http.Response{}
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body)
	return resp
}

// expect sends a request so many times, and has the server answer with a status. %d in the request is its number.
func (s *site) expect(times int, request string, status, want int, fields ...string) (last http.Header) {
	s.t.Helper()
	for i := range times {
		resp := s.send(strings.ReplaceAll(request, "%d", strconv.Itoa(i)), append(fields, fmt.Sprint("X-Status: ", status))...)
		if resp.StatusCode != want {
			harness.WrongCount(s.t, "%s: request %d of %d got %d, want %d: %v", request, i+1, times, resp.StatusCode, want, resp.Header)
			break
		}
		last = resp.Header
	}
	return last
}

// expectPenalty waits until each gateway refuses a request for about that long.
func (s *site) expectPenalty(request string, length time.Duration, fields ...string) {
	s.t.Helper()
	for _, w := range s.gateways {
		harness.Eventually(s.t, 10*time.Second, "the gateway knows the penalty", func() bool { return w.Metric("weir_limiter_penalties") == 1 })
	}
	for range s.gateways {
		retry, _ := strconv.Atoi(s.expect(1, request, 200, 429, fields...).Get("Retry-After"))
		if off := (time.Duration(retry)*time.Second - length).Abs(); off > 2*time.Minute {
			harness.WrongCount(s.t, "%s: Retry-After is %d, want about %v", request, retry, length)
		}
	}
}

const (
	officeAddress = "X-Forwarded-For: 198.51.100.1"
	otherAddress  = "X-Forwarded-For: 203.0.113.9"
)

// crowd has innocent visitors behind one address do something at the same time.
func (s *site) crowd(visitors int, visit func(i int, address string)) {
	var all sync.WaitGroup
	for i := range visitors {
		all.Go(func() { visit(i, officeAddress) })
	}
	all.Wait()
}

func TestRecipeLogin(t *testing.T) {
	onOneAndThree(t, "Login", func(s *site) {
		s.crowd(60, func(i int, office string) {
			login := fmt.Sprint("POST /login username=colleague", i)
			if i%3 == 0 {
				s.expect(2, login, 200, 200, office)
			}
			s.expect(1, login, 302, 302, office)
		})

		s.expect(10, "POST /login username=ann", 303, 303)
		s.expect(3, "POST /login username=Ann+", 200, 200)
		s.expect(1, "POST /login?action=logout username=ann", 302, 302) // No redirect resets the count.
		s.expect(2, `POST /login {"username": "ANN"}`, 401, 401)
		s.expect(1, "POST /login username=ann", 302, 429)
		s.expectPenalty("POST /login username=ann", time.Hour)
		s.expect(1, "POST /login username=ann", 302, 302, otherAddress)
		s.expect(1, "GET /login", 200, 200)

		s.expect(29, "POST /login username=user%d", 200, 200)
		s.expect(1, "POST /login username=another", 200, 429)

		// The application has another field, and redirects after a failure.
		s.expect(149, "POST /login log=ann", 302, 302, otherAddress)
		s.expect(1, "POST /login log=ann", 302, 429, otherAddress)
	})
}

func TestRecipeSignUp(t *testing.T) {
	onOneAndThree(t, "Sign-up", func(s *site) {
		s.crowd(30, func(_ int, classroom string) {
			s.expect(1, "POST /users name=taken", 422, 422, classroom)
			s.expect(1, "POST /users name=pupil", 201, 201, classroom)
		})
		s.expect(10, "POST /users name=taken", 422, 422)
		s.expect(40, "POST /users name=user%d", 201, 201)
		s.expect(1, "POST /users name=another", 201, 429)
		s.expect(1, "POST /users name=another", 201, 201, otherAddress)
	})
}

func TestRecipeScraping(t *testing.T) {
	onOneAndThree(t, "Scraping", func(s *site) {
		s.crowd(30, func(i int, office string) { s.expect(20, fmt.Sprint("GET /products/", i, "-%d"), 200, 200, office) })
		s.expect(1000, "GET /products/%d", 200, 200)
		s.expect(200, "GET /products/%d?again", 200, 200)
		s.expect(1, "GET /products/new", 200, 429)
		s.expectPenalty("GET /products/1", time.Hour)
		s.expect(1, "GET /about", 200, 200)
		s.expect(1, "GET /products/new", 200, 200, otherAddress)
	})
}

func TestRecipeScanners(t *testing.T) {
	onOneAndThree(t, "404 scanners", func(s *site) {
		var browser sync.WaitGroup
		for i := range 60 {
			browser.Go(func() { s.expect(1, fmt.Sprint("GET /images/", i), 200, 200) })
		}
		browser.Wait()
		s.crowd(30, func(i int, office string) {
			s.expect(20, fmt.Sprint("GET /thumbnails/", i, "-%d.JPG"), 404, 404, office)
			s.expect(1, fmt.Sprint("GET /photos/", i, ".png/200x200"), 404, 404, office)
			s.expect(2, fmt.Sprint("GET /avatars/", i, "-%d"), 404, 404, office, "Accept: image/avif,image/webp,*/*")
			s.expect(1, "GET /dead-link", 404, 404, office)
			s.expect(1, "GET /", 200, 200, office)
		})
		s.expect(50, "GET /dead-link", 404, 404)
		s.expect(19, "GET /wp-admin/%d", 404, 404)
		s.expect(1, "GET /.env", 404, 429)
		s.expectPenalty("GET /", 10*time.Minute)
		s.expect(1, "GET /", 200, 200, otherAddress)
	})
}

// A browser's parallel requests exceed a small limit that charges only failures, and wait for the key's owner together.
func TestCrowdPassesABucketThatChargesAfterwards(t *testing.T) {
	t.Parallel()
	s := startSite(t, 3, `
policies:
  - {name: misses, dimensions: [ip], limit: 3, window: 1h, scope: cluster, cost: 0, settle: "response.status == 404 ? 1 : 0"}
`, statusServer(t))
	s.crowd(60, func(_ int, office string) { s.expect(30, "GET /images/%d", 200, 200, office) })
	s.expect(2, "GET /missing", 404, 404, officeAddress)

	// A refund may leave out what refilled while its unit was held. That is back in milliseconds, but a lost unit takes 20 minutes.
	time.Sleep(time.Second)
	s.expect(3, "GET /", 200, 200, officeAddress)
	s.expect(1, "GET /missing", 404, 404, officeAddress)
	harness.Eventually(t, 5*time.Second, "the third miss uses up the limit", func() bool {
		return s.send("GET /", officeAddress, "X-Status: 200").StatusCode == http.StatusTooManyRequests
	})
}

func TestRecipePoints(t *testing.T) {
	onOneAndThree(t, "Points, as at GitHub", func(s *site) {
		s.crowd(30, func(i int, office string) {
			s.expect(10, "POST /issues {}", 201, 201, office, fmt.Sprint("X-Api-Key: ", i))
		})
		const key = "X-Api-Key: one"
		s.expect(179, "POST /issues {}", 201, 201, key)
		header := s.expect(5, "GET /issues", 200, 200, key)
		reset, _ := strconv.ParseInt(header.Get("X-RateLimit-Reset"), 10, 64)
		if left := time.Until(time.Unix(reset, 0)); header.Get("X-RateLimit-Limit") != "900" || left < 0 || left > 2*time.Minute {
			s.t.Errorf("the last response has the header %v", header)
		}
		s.expect(1, "GET /issues", 200, 429, key)
		s.expect(1, "POST /issues {}", 201, 201, "X-Api-Key: two")
	})
}

func TestRecipePartnerQueuesACrowd(t *testing.T) {
	t.Parallel()
	local := strings.NewReplacer("api.partner.example:443", statusServer(t), "enabled: true", "enabled: false")
	s := &site{t: t, gateways: harness.StartGateways(t, 3, local.Replace(recipe(t, "Calling a partner")))}
	s.crowd(30, func(int, string) { s.expect(1, "GET /", 200, 200) })
}

func TestDjangoLoginBehindThreeGateways(t *testing.T) {
	t.Parallel()
	guessAtDjango(t, 0)
}

func TestLongDjangoLoginBesideAFlood(t *testing.T) {
	need.Long(t)
	guessAtDjango(t, 300)
}

// guessAtDjango sends 200 guesses at once, while some other clients keep guessing another account's password without a CSRF token.
func guessAtDjango(t *testing.T, flooders int) {
	django := servers.StartDjango(t, "ann", "bob")
	s := startSite(t, 3, strings.Replace(recipe(t, "Login"), "path: /login", "path: /admin/login/", 1), django.Addr)
	token := ""
	for _, cookie := range s.send("GET /admin/login/").Cookies() {
		if cookie.Name == "csrftoken" {
			token = cookie.Value
		}
	}
	login := func(name, password string) int {
		form := url.Values{"csrfmiddlewaretoken": {token}, "username": {name}, "password": {password}, "next": {"/admin/"}}
		return s.send("POST /admin/login/ "+form.Encode(), "Cookie: csrftoken="+token).StatusCode
	}

	var flood sync.WaitGroup
	var hasEnded atomic.Bool
	for i := range flooders {
		flood.Go(func() {
			for n := 0; n < 1000 && !hasEnded.Load(); n++ {
				s.send("POST /admin/login/ username=eve&password=x", fmt.Sprintf("X-Forwarded-For: 192.0.2.%d", i%200))
			}
		})
	}
	harness.Eventually(t, 30*time.Second, "the flood has begun", func() bool { return s.sent.Load() > int64(10*flooders) })

	// Django reads all of these names as ann.
	names := []string{"ann", " ann", "ann\t", "ａｎｎ"}
	var guesses sync.WaitGroup
	for i := range 200 {
		guesses.Go(func() {
			if status := login(names[i%len(names)], fmt.Sprint("guess", i)); status != 200 && status != 429 {
				t.Errorf("a guess got %d", status)
			}
		})
	}
	guesses.Wait()
	hasEnded.Store(true)
	flood.Wait()
	if status := login("ann", servers.DjangoPassword); status != 429 {
		harness.WrongCount(t, "the right password of the locked account got %d", status)
	}
	if status := login("bob", servers.DjangoPassword); status != 302 {
		harness.WrongCount(t, "another user at the same address got %d", status)
	}
	late := 0
	for _, w := range s.gateways {
		late += int(w.Metric("weir_cluster_late_decisions_total"))
	}
	failed, most := django.Logins(200), min(5+late, 5*len(s.gateways))
	t.Logf("%d requests, %d late decisions, %d guesses", s.sent.Load(), late, failed)
	if failed < 5 || failed > most {
		harness.WrongCount(t, "Django has checked %d guesses, want 5 to %d", failed, most)
	}
}
