package store

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestCounts(t *testing.T) {
	s, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	count := func(until int64, lines string) Count {
		return Count{KeepUntil: until + 100, Table: 1, Key: [16]byte{2}, Until: until, Lines: []byte(lines)}
	}
	expect := func(after int64, want string) {
		t.Helper()
		got := ""
		err := s.LoadCounts(after, func(c *Count) error {
			got += fmt.Sprintf("%d:%s ", c.Until, c.Lines)
			return nil
		})
		if err != nil || got != want {
			t.Errorf("after %d: %q, %v; want %q", after, got, err, want)
		}
	}
	err = errors.Join(
		s.SaveCounts([]Count{count(10, "a"), count(20, "b"), count(30, "c")}, map[string][]byte{"note": []byte("x")}),
		s.SaveCounts([]Count{count(20, "B")}, nil),
	)
	if err != nil {
		t.Fatal(err)
	}
	expect(0, "10:a 20:B 30:c ")
	expect(10, "20:B 30:c ")
	if err := errors.Join(s.ExpireCounts(115, 130), s.Retain(nil)); err != nil {
		t.Fatal(err)
	}
	expect(0, "10:a 30:c ")

	err = s.LoadNote("note", func(note []byte) error { return fmt.Errorf("cannot read %s", note) })
	if err == nil || !strings.Contains(err.Error(), "quota.db is damaged (cannot read x)") {
		t.Errorf("an unreadable note: %v", err)
	}
}
