package strict

import (
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	noPermission  = "no permission"
	commandDenied = "no permission for a command" // policies that do not need it still work
	noLogin       = "wrong or missing password"
)

// refusals are the replies with which a server says that it cannot serve. They may stand anywhere in the text, because Redis 6 wraps
// the errors of a script's commands in "ERR Error running script". Permission errors inside scripts have no code at all.
var refusals = []struct{ text, cause string }{
	{"OOM ", "out of memory"},
	{"READONLY ", "read-only"},
	{"NOPERM ", noPermission},
	{"The user executing the script ", commandDenied}, // up to Redis 7.0
	{"ACL failure in script", commandDenied},
	{"ERR unknown command", noPermission}, // rename-command
	{"NOAUTH ", noLogin},
	{"WRONGPASS ", noLogin},
	{"ERR AUTH", noLogin},
	{"ERR invalid password", noLogin},
	{"DENIED ", "protected mode"},
	{"LOADING ", "loading its data"},
	{"MASTERDOWN ", "the replica's master is down"},
	{"CLUSTERDOWN ", "the cluster is down"},
	{"MISCONF ", "cannot write to its disk"},
	{"NOREPLICAS ", "too few replicas"},
	{"BUSY ", "busy with a script"},
}

// refusal returns why the server cannot serve, or "" if err is no such reply.
func refusal(err error) string {
	var reply redis.Error
	if errors.As(err, &reply) {
		for _, r := range refusals {
			if strings.Contains(reply.Error(), r.text) {
				return r.cause
			}
		}
	}
	return ""
}

// stableAfter is how long a server that keeps failing must work before the log says that it is back.
const stableAfter = 10 * time.Second

// outageLog keeps the log to one line for each outage and cause. A server at its memory limit fails and recovers many times
// a second; from its first relapse on, that counts as one outage.
type outageLog struct {
	mu       sync.Mutex
	up, down bool // what the log said last; neither at first
	cause    string
	failed   time.Time
	relapsed bool
}

// warn logs a failure unless the log already has it.
func (o *outageLog) warn(log *slog.Logger, addr string, err error) {
	switch cause := refusal(err); {
	case !o.began(cause, time.Now()):
	case cause == "":
		log.Warn("redis is unreachable; strict limits fall back to their on_outage setting", "address", addr, "error", err.Error())
	case cause == commandDenied:
		log.Warn("redis is refusing a command; strict limits that use the command fall back to their on_outage setting", "address", addr, "cause", cause, "error", err.Error())
	default:
		log.Warn("redis is refusing requests; strict limits fall back to their on_outage setting", "address", addr, "cause", cause, "error", err.Error())
	}
}

// began records a failure and reports whether to log it. An empty cause means no answer, which is no news during an outage.
func (o *outageLog) began(cause string, now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	news := !o.down || cause != "" && cause != o.cause
	if news {
		o.relapsed = cause == o.cause && now.Sub(o.failed) < stableAfter
		o.up, o.down, o.cause = false, true, cause
	}
	o.failed = now
	return news
}

// ended records a success and reports whether to log it.
func (o *outageLog) ended(now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.up || o.relapsed && now.Sub(o.failed) < stableAfter {
		return false
	}
	o.up, o.down = true, false
	return true
}
