package slots

import (
	"reflect"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/esp"
)

func TestOf(t *testing.T) {
	one, two, twoFailed, three := esp.Entry{Version: "1", Left: 3}, esp.Entry{Version: "2", Left: 2}, esp.Entry{Version: "2", Done: 3}, esp.Entry{Version: "3", Done: 3}
	for _, test := range []struct {
		entries []esp.Entry
		running esp.Entry
		want    Slots
	}{
		{[]esp.Entry{one}, one, Slots{Running: "1"}},
		{[]esp.Entry{two, one}, two, Slots{Running: "2", Others: []string{"1"}}},
		{[]esp.Entry{one, three, twoFailed}, one, Slots{Running: "1", Failed: []string{"3", "2"}, FellBack: "3"}},
		// An older slot that rotted is not a fall back.
		{[]esp.Entry{two, {Version: "1", Done: 3}}, two, Slots{Running: "2", Failed: []string{"1"}}},
	} {
		if got := Of(test.entries, test.running); !reflect.DeepEqual(got, test.want) {
			t.Errorf("Of(%v, %v) = %+v", test.entries, test.running, got)
		}
	}
	if note := (Slots{Running: "1", FellBack: "2"}).Note(); note != "Version 2 did not become healthy: this is 1 again." {
		t.Error(note)
	}
}
