package jsondoc

import (
	"bytes"
	"fmt"
	"unicode"
	"unicode/utf8"
)

// search looks for one member among all those of an object.
type search struct {
	object    Value
	name      string
	found     Value
	ambiguous bool
}

func (s *search) consider(m member) {
	name := []byte(s.object[m.name+1 : m.nameEnd-1])
	if differ(name, s.name) {
		return
	}
	if bytes.IndexByte(name, '\\') >= 0 {
		name = AppendUnescaped(make([]byte, 0, 64), name)
	}
	if string(name) == s.name {
		s.ambiguous = s.ambiguous || s.found != nil
		s.found = s.object[m.value:m.end]
	} else if resembles(name, s.name) {
		s.ambiguous = true
	}
}

// differ reports whether two names can be told apart before their first escape or byte outside of ASCII.
func differ(sent []byte, wanted string) bool {
	for i := range min(len(sent), len(wanted)) {
		if sent[i]|wanted[i] >= utf8.RuneSelf || sent[i] == '\\' {
			return false
		}
		if sent[i]|0x20 != wanted[i]|0x20 {
			return true
		}
	}
	return false
}

func (s *search) result() (Value, error) {
	if s.ambiguous {
		return nil, fmt.Errorf("the field %+.64q is repeated or has an ambiguous name", s.name)
	}
	if s.found.Kind() == Null {
		return nil, nil
	}
	return s.found, nil
}

// resembles reports whether some parser takes sent for wanted. Go and .NET ignore letter case, parsers in C end a name at a zero
// byte, and some decoders drop invalid characters.
func resembles(sent []byte, wanted string) bool {
	for len(sent) > 0 && sent[0] != 0 {
		c, n := utf8.DecodeRune(sent)
		sent = sent[n:]
		w, n := utf8.DecodeRuneInString(wanted)
		if fold(c) == fold(w) {
			wanted = wanted[n:]
		} else if c != utf8.RuneError {
			return false
		}
	}
	return wanted == ""
}

func fold(c rune) rune { return unicode.ToLower(unicode.ToUpper(c)) }
