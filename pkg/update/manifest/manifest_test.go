package manifest

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/esp"
)

func ascending() []string {
	return strings.Fields("0.9.0 0.10.0 1~rc1 1 1.0 1.0.0~a2 1.0.0~alpha 1.0.0~rc 1.0.0~rc2 1.0.0~rc10 1.0.0 1.0.0.1 1.0.1 20260101")
}

func TestVersions(t *testing.T) {
	for i, a := range ascending() {
		if err := ValidVersion(a); err != nil {
			t.Error(err)
		}
		if e, ok := esp.ParseEntry(esp.Entry{Version: a, Left: 2, Done: 1}.String()); !ok || e.Version != a {
			t.Errorf("%s does not survive in a boot entry's name", a)
		}
		for j, b := range ascending() {
			if got := esp.CompareVersions(a, b); got != cmp.Compare(i, j) {
				t.Errorf("CompareVersions(%s, %s) = %d", a, b, got)
			}
		}
	}
	for _, bad := range []string{"", "v1", "1.", "1.01", "1.0-rc1", "1~RC1", "1~rc0", "1+3", "1_2", "../1", "1\n", strings.Repeat("1", 41)} {
		if ValidVersion(bad) == nil {
			t.Errorf("accepted %q", bad)
		}
	}
}

func TestWaves(t *testing.T) {
	waves, err := ParseWaves("10%, 10%@1h ,50 % @ 1d1h")
	if want := []Wave{{0, 10}, {3600, 10}, {25 * 3600, 50}}; err != nil || !slices.Equal(waves, want) {
		t.Fatal(waves, err)
	}
	if got, want := FormatWaves(waves), "10%,10%@1h,50%@1d1h"; got != want {
		t.Errorf("FormatWaves = %s, want %s", got, want)
	}
	r := Rollout{Start: time.Unix(1e9, 0), Waves: waves}
	for position, want := range map[float64]time.Duration{0: 0, 0.099: 0, 0.1: time.Hour, 0.3: 13 * time.Hour} {
		if at, ok := r.At(position); !ok || at.Sub(r.Start) != want {
			t.Errorf("At(%g) = start + %v, %v; want %v", position, at.Sub(r.Start), ok, want)
		}
	}
	if _, ok := r.At(0.5); ok {
		t.Error("a rollout to 50% reaches position 0.5")
	}
	if at, ok := (Rollout{Start: r.Start}).At(0.999); !ok || !at.Equal(r.Start) {
		t.Error("a rollout without waves does not reach every node at its start")
	}
	for hour := -1; hour < 30; hour++ {
		now, due := r.Start.Add(time.Duration(hour)*time.Hour), 0.0
		for i := range 1000 {
			if at, ok := r.At(float64(i) / 1000); ok && !at.After(now) {
				due += 0.1
			}
		}
		if math.Abs(due-r.Percent(now)) > 0.11 {
			t.Errorf("hour %d: %g%% are due, Percent says %g", hour, due, r.Percent(now))
		}
	}
	for _, bad := range []string{"", "10", "0,5%@1h", "101%", "NaN%", "-1%", "5%@-1h", "5%@1", "50%@1h,10%@2h", "1%@2h,2%@1h", "1%@999d"} {
		if _, err := ParseWaves(bad); err == nil {
			t.Errorf("accepted %q", bad)
		}
	}
}

func sample() string {
	return strings.ReplaceAll(`{"format":1,"later":true,"releases":[
{"image":{"version":"1.9","rootHash":"#"},"payloads":[{"path":"1.9/full","info":{"size":1,"sha256":"#"}}]},
{"image":{"version":"1.10","rootHash":"#"},"payloads":[{"path":"1.10/full","info":{"size":1,"sha256":"#"}}],
 "channels":{"beta":{"start":"2026-01-01T00:00:00Z","waves":[{"seconds":60,"percent":50}]}}}]}`, "#", strings.Repeat("a", 64))
}

func TestParse(t *testing.T) {
	m, err := Parse([]byte(sample()))
	if r, ok := m.Find("1.10"); err != nil || !ok || r.Channels["beta"].Waves[0].Percent != 50 {
		t.Fatal(m, err)
	}
	for _, c := range [][3]string{
		{`"format":1`, `"format":2`, "format 2"},
		{`"1.9"`, `"1.10"`, "repeated"},
		{`"1.9"`, `"1/9"`, "cannot use the version"},
		{`1.9/full`, `../full`, "invalid path"},
		{`"path"`, `"from":"a","path"`, "no full payload"},
		{`:50`, `:500`, "between"},
		{`beta`, `Be ta`, "cannot use the name"},
	} {
		if _, err := Parse([]byte(strings.Replace(sample(), c[0], c[1], 1))); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%s: got %v, want %q", c[1], err, c[2])
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(sample(), uint16(1000))
	f.Fuzz(func(t *testing.T, text string, position uint16) {
		m, _ := Parse([]byte(text))
		for _, r := range m.Releases {
			for _, rollout := range r.Channels {
				if at, ok := rollout.At(float64(position) / 65536); ok && at.Before(rollout.Start) {
					t.Fatalf("%+v is due before its start", rollout)
				}
			}
		}
	})
}
