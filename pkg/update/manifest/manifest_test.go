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
	for _, bad := range []string{
		"", "10", "0,5%@1h", "101%", "NaN%", "-1%", "5%@-1h", "5%@1", "50%@1h,10%@2h", "1%@2h,2%@1h", "1%@999d",
		"x%@1h", "5%@xd", "5%@1d-1h", "5%@65535d2000000h", strings.Repeat("1%,", maxWaves) + "1%",
	} {
		if _, err := ParseWaves(bad); err == nil {
			t.Errorf("accepted %q", bad)
		}
	}
}

func TestWavesAtTheirLimits(t *testing.T) {
	for _, text := range []string{"0%,100%@366d", strings.Repeat("1%,", maxWaves-1) + "1%"} {
		if waves, err := ParseWaves(text); err != nil || FormatWaves(waves) != text {
			t.Errorf("%s: got %v, %v", text, waves, err)
		}
	}
}

func TestPercentStandsStillInAPause(t *testing.T) {
	start, waves := time.Unix(1e9, 0), []Wave{{Seconds: 4 * 3600, Percent: 100}}
	for name, c := range map[string]struct {
		rollout Rollout
		want    float64
	}{
		"paused":                {Rollout{Start: start, Waves: waves, Paused: true, PausedAt: start.Add(time.Hour)}, 25},
		"paused without a time": {Rollout{Start: start, Waves: waves, Paused: true}, 50},
		"not paused":            {Rollout{Start: start, Waves: waves, PausedAt: start.Add(time.Hour)}, 50},
		"without waves":         {Rollout{Start: start}, 100},
	} {
		if got := c.rollout.Percent(start.Add(2 * time.Hour)); got != c.want {
			t.Errorf("%s: %g%%, want %g%%", name, got, c.want)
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
		{`"format":1`, `"format":2,"site":{}`, "format 2"},
		{`"format":1`, `"format":1,"site":{}`, "cannot unmarshal"},
		{`"rootHash":"a`, `"rootHash":"`, "invalid root hash"},
		{`"rootHash":"a`, `"rootHash":"/`, "invalid root hash"},
		{`"sha256":"a`, `"sha256":"/`, "invalid path, size or hash"},
		{`"size":1`, `"size":0`, "invalid path, size or hash"},
		{`1.9/full`, `.`, "invalid path"},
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

func TestDeltaNamesARootHash(t *testing.T) {
	for from, valid := range map[string]bool{strings.Repeat("b", 64): true, "1.0": false} {
		r := published("2")
		r.Payloads = append(r.Payloads, Payload{From: from, Path: "2/delta.payload", Info: r.Payloads[0].Info})
		if err := (Manifest{Format: Format, Releases: []Release{r}}).Validate(); (err == nil) != valid {
			t.Errorf("from %s: %v", from, err)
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
