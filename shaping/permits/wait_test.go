package permits

import (
	"testing"
	"time"
)

func TestFleetHasTheLongWaitOnlyIfEachMemberDoes(t *testing.T) {
	const short, long = time.Second, 10 * time.Second
	both := Settings{MaxWait: short, LongWait: long}
	linked := &session{link: &Link{}}
	for name, c := range map[string]struct {
		member *holder
		want   time.Duration
	}{
		"patient clients":      {&holder{session: linked, settings: both, load: &Load{}}, long},
		"clients that give up": {&holder{session: linked, settings: both, load: &Load{ShortWait: true}}, short},
		"an older release":     {&holder{session: linked, settings: Settings{MaxWait: short}}, short},
		"a lost member":        {&holder{session: &session{}, settings: both, load: &Load{ShortWait: true}}, long},
	} {
		led := ledger{settings: both, holders: []*holder{{session: linked, settings: both}, c.member}}
		if got := led.wait(); got != c.want {
			t.Errorf("with %s, the wait is %v, want %v", name, got, c.want)
		}
	}
}
