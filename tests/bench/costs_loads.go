package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"
)

// quietRound is the length of a round without requests. It covers two intervals of the health probes.
const quietRound = 4 * time.Second

const (
	refusalsSaved = 17 * time.Second // A gateway saves its refusals every 15 s.
	refusalHours  = 14 * 24
)

// repeat calls do at least once and until the round is over, and returns how often.
func (s *costSide) repeat(do func() error) (count float64, err error) {
	for end := time.Now().Add(s.rig.opt.duration); err == nil && (count == 0 || time.Now().Before(end)); count++ {
		err = do()
	}
	return count, err
}

// inParallel runs a load on idleDialers connections, and adds up their counts.
func inParallel(load func() (float64, error)) (float64, error) {
	var sum atomic.Int64
	err := eachOf(idleDialers, func(int) error {
		count, err := load()
		sum.Add(int64(count))
		return err
	})
	return float64(sum.Load()), err
}

// send posts body, or sends a GET if that is nil. The caller closes the response's body.
func (s *costSide) send(url string, header http.Header, body []byte) (*http.Response, error) {
	method := http.MethodGet
	if body != nil {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(s.ctx, method, "http://"+url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = header
	req.Host = header.Get("Host")
	return s.client.Do(req)
}

// expect sends a request, and fails unless the response has that status.
func (s *costSide) expect(status int, url string, header http.Header, body []byte) error {
	resp, err := s.send(url, header, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != status {
		return fmt.Errorf("%s answered %s, not %d", url, resp.Status, status)
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}

// command runs a command of the gateway's own binary against it.
func (s *costSide) command(args ...string) error {
	cmd := pinned(s.ctx, s.rig.opt.loadCore, append([]string{s.binary}, args...)...)
	cmd.Env = append(os.Environ(), "WEIR_ADMIN=http://"+s.admin)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("weir %s: %w: %s", strings.Join(args, " "), err, &stderr)
	}
	s.commands += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return nil
}

// repeating returns the work of running a command.
func repeating(args ...string) func(*costSide) (float64, error) {
	return func(s *costSide) (float64, error) {
		return s.repeat(func() error { return s.command(args...) })
	}
}

// file returns the path of a scratch file of this gateway.
func (s *costSide) file(name string) string { return filepath.Join(s.rig.dir, s.address+"-"+name) }

func apiKey(i int) string { return fmt.Sprintf("key-%030d", i) }

func withKey(i int) http.Header { return http.Header{"X-Api-Key": {apiKey(i)}} }

// sendEachKey sends one request with each of the API keys.
func (s *costSide) sendEachKey(status int) error {
	return eachOf(s.Size, func(i int) error { return s.expect(status, s.address+requestPath, withKey(i), nil) })
}

// addCustomers imports the customers, and gives each some usage.
func (s *costSide) addCustomers() error {
	csv := []byte("customer,plan,key\n")
	for i := range s.Size {
		csv = fmt.Appendf(csv, "user%d,gold,%s\n", i, apiKey(i))
	}
	if err := os.WriteFile(s.file("keys.csv"), csv, 0o600); err != nil {
		return err
	}
	if err := s.command("api-keys", "import", s.file("keys.csv")); err != nil {
		return err
	}
	if err := s.sendEachKey(http.StatusOK); err != nil {
		return err
	}
	_, err := s.wait() // The usage reaches its store meanwhile.
	return err
}

// readOwnUsage asks for few customers, because each may read its usage only a few times a minute.
func (s *costSide) readOwnUsage() (float64, error) {
	const reads = 20
	for range reads {
		if err := s.expect(http.StatusOK, s.address+"/usage", withKey(rand.N(s.Size)), nil); err != nil {
			return 0, err
		}
	}
	return reads, nil
}

func (s *costSide) closeMonth() error {
	return s.command("invoice", "close", "--month", time.Now().UTC().Format("2006-01"), "--early", "--csv")
}

// warmUpKeys adds to the first round, so that the warm-up is as long as in bench edge.
func (s *costSide) warmUpKeys() error {
	_, err := trioLoad(s.Size)(s.ctx, s.rig.opt, s.leg, trioWarmUp-trioRound)
	return err
}

func (s *costSide) sendKeys() (float64, error) {
	result, err := trioLoad(s.Size)(s.ctx, s.rig.opt, s.leg, trioRound)
	if err != nil {
		return 0, err
	}
	return float64(result.Requests), noErrors(result)
}

// visitPools sends one request to each pool of each gateway.
func (s *costSide) visitPools() error {
	return atOnce(append([]*leg{s.leg}, s.peers...), func(_ int, l *leg) error {
		return eachOf(s.Size, func(i int) error {
			return s.expect(http.StatusOK, fmt.Sprintf("%s/p%d/x", l.address, i), http.Header{}, nil)
		})
	})
}

// wait sends nothing, and returns the seconds that have passed.
func (s *costSide) wait() (float64, error) {
	time.Sleep(quietRound)
	return quietRound.Seconds(), s.ctx.Err()
}

func (s *costSide) scrape() (float64, error) {
	return s.repeat(func() error { return s.expect(http.StatusOK, s.admin+"/metrics", http.Header{}, nil) })
}

// prompting returns the work of sending a conversation with one message for each kB.
func prompting(stream bool) func(*costSide) (float64, error) {
	message := `{"role":"user","content":"` + strings.Repeat(`The quick \"brown\" fox jumps over the lazy dog.\n`, 20) + `"}`
	return func(s *costSide) (float64, error) {
		messages := strings.Repeat(message+",", s.Size-1) + message
		body := fmt.Appendf(nil, `{"messages":[%s],"model":"large","max_tokens":100,"stream":%t}`, messages, stream)
		header := http.Header{"Content-Type": {"application/json"}}
		return inParallel(func() (float64, error) {
			return s.repeat(func() error { return s.expect(http.StatusOK, s.address+chatPath, header, body) })
		})
	}
}

func (s *costSide) askLastTenant() (float64, error) {
	tenant := fmt.Sprint("t", s.Size-1)
	header := http.Header{"Host": {tenant + ".example.com"}, "X-Tenant": {tenant}}
	return inParallel(func() (float64, error) {
		return s.repeat(func() error { return s.expect(http.StatusOK, s.address+requestPath, header, nil) })
	})
}

// getRefused uses up each key's limit, and has it refused. It then copies that hour's refusals to all hours that are kept.
func (s *costSide) getRefused() error {
	if err := s.sendEachKey(http.StatusOK); err != nil {
		return err
	}
	if err := s.sendEachKey(http.StatusTooManyRequests); err != nil {
		return err
	}
	time.Sleep(refusalsSaved)
	_, port, _ := strings.Cut(s.address, ":")
	dir := filepath.Join(s.rig.dir, "data-"+port, "refusals")
	files, err := filepath.Glob(filepath.Join(dir, "*T??"))
	if err != nil || len(files) == 0 {
		return errors.Join(fmt.Errorf("%s has no refusals", dir), err)
	}
	for hours := 2; hours < refusalHours && err == nil; hours++ {
		earlier := time.Now().UTC().Add(-time.Duration(hours) * time.Hour)
		err = os.Link(files[0], filepath.Join(dir, earlier.Format("2006-01-02T15")))
	}
	return err
}

func (s *costSide) writeRoutes() error {
	set := settings{Listen: 8000, Admin: 8080, Upstream: s.rig.upstream, Cost: costSettings{Config: "site", Size: s.Size}}
	_, err := s.rig.write(filepath.Base(s.file("routes.yaml")), "weir.yaml", set)
	return err
}

func (s *costSide) validate() (float64, error) {
	return repeating("validate", s.file("routes.yaml"))(s)
}
