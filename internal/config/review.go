package config

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// Review is a configuration that was loaded only to be compared, on a machine without the gateway's variables, secrets and
// certificates. Its Config has placeholders for them, and must never become active.
type Review struct {
	Config     *Config
	References map[string]Reference // The keys are paths, such as admin.tokens[0].token.
	Unknown    []string             // It lists the variables and address lists that got placeholders, without those in secrets.
	Invalid    []string             // It lists the paths whose placeholders fail validation, so they can't be compiled.

	placeholders map[string]string // It maps each placeholder to the text that it stands for.
	excused      map[string]bool   // Validation errors at these paths are caused by placeholders.
}

// Reference is where a secret comes from, or a value that depends on a variable or a file.
type Reference struct {
	Text  Secret // If two references have the same Text, a gateway gets the same value for both.
	Shown string
}

// ReadsCheckout reports whether the configuration has included files or address lists with relative paths.
func (r *Review) ReadsCheckout() bool {
	in := r.Config.Inputs()
	paths := slices.AppendSeq(slices.Collect(maps.Keys(in.searches)), maps.Keys(in.files))
	return slices.ContainsFunc(paths, func(path string) bool { return !filepath.IsAbs(path) })
}

// Restore replaces the placeholders in a text with what they stand for.
func (r *Review) Restore(text string) string {
	return placeholderForm.ReplaceAllStringFunc(text, func(found string) string {
		if original, ok := r.placeholders[found]; ok {
			return original
		}
		return found
	})
}

// placeholderNumber is the value of an unknown number. It is large, so that shares and costs fit into it.
const placeholderNumber = "999983"

var (
	placeholderForm = regexp.MustCompile(`var[0-9a-f]{10}|\d+`)
	addressListItem = regexp.MustCompile(`(\.allow|\.deny|^trusted_proxies)\[\d+\]$`)
)

// resolve is decoder.resolve with placeholders. It records the value's reference.
func (r *Review) resolve(d *decoder, written string, t reflect.Type, f *field) (text, problem string) {
	isFile := strings.HasPrefix(written, "file:")
	if t != secretType && !isFile && !strings.Contains(written, "$") {
		return written, ""
	}
	path := d.where()
	var unset []string
	var isGiven bool
	text, problem = expand(written, func(name string) (string, bool) {
		reference := "${" + name + "}"
		value, isSet := d.env(name)
		isGiven = isGiven || isSet
		if isSet || !strings.Contains(written, reference) { // The variable may have a default.
			return value, isSet
		}
		unset = append(unset, reference)
		return r.word(reference, f.key == "address" && strings.HasSuffix(written, ":"+reference)), true
	}, f.template)
	reference := Reference{Text: Secret(written), Shown: written}
	if isGiven || t == secretType { // A default may be a secret, and redaction doesn't see one that is unused.
		reference.Shown = variable.ReplaceAllString(written, "$${$1}")
	}

	switch {
	case problem != "" || written == "":
		return text, problem
	case t == secretType:
		if !isFile && variable.FindString(written) != written {
			reference.Shown = redacted
		}
		r.excused[path] = isFile || text != written
	case isFile && addressListItem.MatchString(path) && d.source.addressFiles[text] != nil:
		return text, ""
	case isFile && addressListItem.MatchString(path):
		unset = []string{written}
		fallthrough
	case len(unset) > 0:
		r.Unknown = append(r.Unknown, unset...)
		r.excused[path] = true
		text = r.shape(text, written, path, t, f)
	case text == written:
		return text, ""
	}
	r.References[path] = reference
	return text, ""
}

// moveReferences gives the references of a list's n items the indexes that the items have beside the addresses of its files.
// r may be nil.
func (r *Review) moveReferences(path string, n int, index func(item int) int) {
	if r == nil {
		return
	}
	moved := map[string]Reference{}
	for i := range n {
		at := fmt.Sprintf("%s[%d]", path, i)
		if reference, ok := r.References[at]; ok {
			delete(r.References, at)
			moved[fmt.Sprintf("%s[%d]", path, index(i))] = reference
		}
	}
	maps.Copy(r.References, moved)
}

// word returns the placeholder for a variable. It is the same in each configuration, and is a valid name or port.
func (r *Review) word(reference string, isPort bool) string {
	sum := sha256.Sum256([]byte(reference))
	word := fmt.Sprintf("var%x", sum[:5])
	if isPort {
		word = fmt.Sprint(1<<15 + int(sum[0]>>1)<<8 + int(sum[1]))
	}
	r.placeholders[word] = reference
	return word
}

// shape gives a text with placeholders the form that its key requires, so that requests can be matched with it.
func (r *Review) shape(text, written, path string, t reflect.Type, f *field) string {
	switch {
	case addressListItem.MatchString(path):
		sum := sha256.Sum256([]byte(written))
		address := [16]byte(append([]byte{0x20, 0x01, 0x0d, 0xb8}, sum[:12]...)) // 2001:db8::/32 is reserved for documentation.
		return netip.PrefixFrom(netip.AddrFrom16(address), 128).String()
	case f.key == "address" && !strings.Contains(text, ":"):
		return text + ":80"
	case slices.Contains([]string{"path", "prefix", "strip_prefix"}, f.key) && strings.HasPrefix(written, "${"):
		return "/" + text
	case f.key == "timezone":
		return "UTC"
	case t.Kind() == reflect.String && f.enum == nil:
		return text
	}
	r.placeholders[placeholderNumber] = "(unknown)"
	for _, candidate := range slices.Concat([]string{f.def}, f.enum, []string{placeholderNumber, "1m", "false", f.min, "1%", "1"}) {
		if candidate != "" && f.set(reflect.New(t).Elem(), candidate) == "" {
			return candidate
		}
	}
	return text
}

// excuse reports whether a placeholder explains a validation error at path, and records that. r may be nil.
func (r *Review) excuse(path, format string, args ...any) bool {
	if r == nil {
		return false
	}
	message := fmt.Sprintf(format, args...)
	isAtPlaceholder := r.excused[path] || r.excused[path+"[0]"] // Some lists report the errors of their items.
	if !isAtPlaceholder && r.Restore(message) == message {
		return false
	}
	r.Invalid = append(r.Invalid, path)
	return true
}

// readBody returns the file of a fixed response, and records its content for the key at path. The file may be missing.
func (r *Review) readBody(s *document, path, file string) string {
	if s.inputs.withoutDisk {
		return ""
	}
	body, problem := s.responseBody(s.inputs.onDisk(file))
	if problem == "" {
		sum := sha256.Sum256([]byte(body))
		shown := fmt.Sprintf("%s (SHA-256 %x)", file, sum[:4])
		r.References[path] = Reference{Text: r.References[path].Text + Secret(shown), Shown: shown}
	}
	return body
}
