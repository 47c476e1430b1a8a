package config

import (
	"cmp"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"math"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

// hashRounds makes guessing a weak secret from a hash and the rest of the configuration cost about a millisecond a guess.
const hashRounds = 10_000

const digestBuffer = 32 << 10 // bytes

// Hash returns 12 hex digits that identify the effective configuration, however the file spells it. It covers secrets and the files of
// fixed responses. Guessing a secret from the hash is slow by design. An omitted key whose default has changed counts
// with its former default.
func (c *Config) Hash() string {
	d := digester{written: c.source.written, sum: sha256.New()}
	d.add(reflect.ValueOf(c.withFormerDefaults()).Elem())
	key, err := pbkdf2.Key(sha256.New, d.secrets.String(), []byte("weir configuration"), hashRounds, sha256.Size)
	if err != nil {
		panic("BUG: derive from secrets: " + err.Error())
	}
	d.sum.Write(append(d.open, key...))
	return hex.EncodeToString(d.sum.Sum(nil)[:6])
}

// withFormerDefaults returns a copy of c in which omitted keys have the defaults of earlier releases. An unchanged file thus keeps
// its hash, and a fleet reports no difference during an upgrade.
func (c *Config) withFormerDefaults() *Config {
	former := *c
	if former.DefaultScope == "local" || !c.given["default_scope"] { // A limit that follows it differs by its own scope.
		former.DefaultScope = ""
	}
	if c.Node.DataDir != "" { // The fleet's hash has cleared the key.
		former.Node.DataDir = cmp.Or(c.source.relativeDataDir, c.Node.DataDir)
	}
	if plain := c.source.plainShutdown; plain != 0 {
		former.ShutdownTimeout = min(c.ShutdownTimeout, plain) // The fleet's hash has cleared the key.
	}
	if c.source.infersPayer {
		former.Usage.By = nil
	}
	former.Listeners = slices.Clone(c.Listeners)
	for i := range former.Listeners {
		l := &former.Listeners[i]
		if l.IsDefault("limits.header_bytes") {
			l.Limits.HeaderBytes = 16 << 10
		}
		if l.IsDefault("limits.idle_timeout") {
			l.Limits.IdleTimeout = time.Minute
		}
	}
	former.Routes = slices.Clone(c.Routes)
	for i := range former.Routes {
		if fallback := &former.Routes[i].Fallback; fallback.Respond != nil && fallback.Respond.Status == 0 {
			respond := *fallback.Respond
			respond.Status = http.StatusOK
			fallback.Respond = &respond
		}
	}
	former.Policies = slices.Clone(c.Policies)
	for i := range former.Policies {
		former.Policies[i].statesPrepaid = false
	}
	return &former
}

// digester writes values out so that different ones differ, secrets apart from the rest.
type digester struct {
	open    []byte
	sum     hash.Hash // If it is set, it consumes open as that grows, because address lists can be long.
	secrets strings.Builder
	written map[string]string // see document: where a file was found does not count
}

func (d *digester) add(v reflect.Value) {
	if v.Type() == secretType {
		s := v.String()
		d.secrets.WriteString(strconv.Itoa(len(s)) + ":" + s)
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		if !isKeys(v.Type()) {
			for i := range v.NumField() {
				d.add(v.Field(i))
			}
			break
		}
		if v.Type() == reflect.TypeFor[ErrorPage]() {
			d.add(v.FieldByName("body"))
		}
		l := layoutOf(v.Type())
		for i := range l.fields {
			f := &l.fields[i]
			if f.sparse != "" && l.isDefault(v, f) {
				continue
			}
			d.open = append(append(d.open, f.key...), '=')
			d.add(v.Field(f.index))
		}
	case reflect.Slice:
		d.number(v.Len())
		if v.Type() == reflect.TypeFor[[]string]() && v.CanInterface() { // Address lists are too long for reflection.
			d.texts(v.Interface().([]string))
			break
		}
		for i := range v.Len() {
			d.add(v.Index(i))
		}
	case reflect.Map:
		d.number(v.Len())
		for _, key := range sortedKeys(v) {
			d.add(key)
			d.add(v.MapIndex(key))
		}
	case reflect.Pointer:
		if v.IsNil() {
			d.open = append(d.open, '-')
			return
		}
		d.open = append(d.open, '*')
		d.add(v.Elem())
	case reflect.String:
		d.text(v.String())
	case reflect.Bool:
		d.open = strconv.AppendBool(d.open, v.Bool())
	case reflect.Float64:
		d.open = strconv.AppendUint(d.open, math.Float64bits(v.Float()), 16)
	default:
		d.open = strconv.AppendInt(d.open, v.Int(), 10)
	}
	d.open = append(d.open, ';')
}

// texts is add for each item.
func (d *digester) texts(items []string) {
	for _, s := range items {
		d.text(s)
		d.open = append(d.open, ';')
		if d.sum != nil && len(d.open) > digestBuffer {
			d.sum.Write(d.open)
			d.open = d.open[:0]
		}
	}
}

func (d *digester) text(s string) {
	if written := d.written[s]; written != "" {
		s = written
	}
	d.number(len(s))
	d.open = append(d.open, s...)
}

func (d *digester) number(n int) {
	d.open = append(strconv.AppendInt(d.open, int64(n), 10), ':')
}
