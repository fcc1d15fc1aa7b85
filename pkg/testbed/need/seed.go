package need

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"time"
)

// Seed returns the first seed of a randomized test, and logs it. It is COREBOX_TEST_SEED, which
// `make test` sets. Without that variable, it is 1 with -short, and otherwise a new one.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := 1 + rand.Uint64N(1e9)
	if testing.Short() {
		seed = 1
	}
	if text := os.Getenv("COREBOX_TEST_SEED"); text != "" {
		given, err := strconv.ParseUint(text, 10, 63)
		if err != nil {
			t.Fatalf("COREBOX_TEST_SEED=%s is not a seed: give a number such as 7", text)
		}
		seed = given
	}
	t.Logf("COREBOX_TEST_SEED=%d", seed)
	return seed
}

// Time returns COREBOX_TEST_TIME, for which a generator goes on to further seeds, or 0.
func Time(t testing.TB) time.Duration {
	t.Helper()
	text := os.Getenv("COREBOX_TEST_TIME")
	if text == "" {
		return 0
	}
	duration, err := time.ParseDuration(text)
	if err != nil || duration <= 0 {
		t.Fatalf("COREBOX_TEST_TIME=%s is not a time to run: give one such as 10m", text)
	}
	return duration
}
