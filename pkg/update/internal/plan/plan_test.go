package plan

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/update/config"
)

// conditions are the words of the tables below.
func conditions() map[string]func(*Facts) {
	later := noon().Add(time.Hour)
	phase := func(p Phase) func(*Facts) { return func(f *Facts) { f.Phase, f.Version = p, "2" } }
	window := func(text string) func(*Facts) {
		return func(f *Facts) { f.Config.Windows, _ = config.ParseWindows(text) }
	}
	urgency := func(u Urgency) func(*Facts) { return func(f *Facts) { f.Requested, f.Urgency = true, u } }
	drained := func(f *Facts, rebootAt time.Time) {
		f.Countdown.Permitted, f.Countdown.Drained, f.Countdown.RebootAt = true, true, rebootAt
	}
	return map[string]func(*Facts){
		"partial": phase(Partial), "staged": phase(Staged), "activated": phase(Activated), "tried": phase(Tried),
		"open": window("11:00 2h"), "closed": window("13:00 1h"),
		"requested": urgency(ByStrategy), "now": urgency(Now), "force": urgency(Force), "never": urgency(Never),
		"closing":      window("11:00 75m"),
		"task":         func(f *Facts) { f.Task, f.BusySince = "backup-shop.db.service", f.Now.Add(-29*time.Minute) },
		"endless":      func(f *Facts) { f.BusySince = f.Now.Add(-30 * time.Minute) },
		"unconfigured": func(f *Facts) { f.Config.TrustedRoot = "" },
		"invalid":      func(f *Facts) { f.Invalid = true },
		"manual":       func(f *Facts) { f.Config.Automatic = false },
		"off":          func(f *Facts) { f.Config.Strategy = config.Off },
		"lock":         func(f *Facts) { f.Config.Strategy = config.Lock },
		"due":          func(f *Facts) { f.CheckAt = noon() },
		"unreachable":  func(f *Facts) { f.Checked = false },
		"paused":       func(f *Facts) { f.Offer.Hold = "paused" },
		"withdrawn":    func(f *Facts) { f.Offer = Offer{Hold: UpToDate} },
		"newer":        func(f *Facts) { f.Offer.Release.Image.Version = "3" },
		"pinned":       func(f *Facts) { f.Config.Pin = "1" },
		"onward":       func(f *Facts) { f.Config.Pin = "3" },
		"offline":      func(f *Facts) { f.Requested, f.Offline = true, true },
		"trial":        func(f *Facts) { f.Trial = true },
		"booting":      func(f *Facts) { f.Booting = true },
		"unvalidated":  func(f *Facts) { f.Validated = false },
		"failed":       func(f *Facts) { f.RetryAt = later },
		"refused":      func(f *Facts) { f.RetryAt, f.Refused, f.Claimed = later, "held by b", true },
		"permitted":    func(f *Facts) { f.Countdown.Permitted = true },
		"confirmed":    func(f *Facts) { f.Countdown.Confirmed = true },
		"denied":       func(f *Facts) { f.RetryAt, f.Denied = later, "waits for b" },
		"locked":       func(f *Facts) { f.Countdown.Locked, f.Claimed = true, true },
		"users":        func(f *Facts) { f.Countdown.Delayed = true; drained(f, later) },
		"warned":       func(f *Facts) { drained(f, noon()) },
		"drained":      func(f *Facts) { f.Drained = true; drained(f, time.Time{}) },
		"undone":       func(f *Facts) { f.Drained = true },
		"delayed":      func(f *Facts) { f.Countdown.Delayed = true },
		"repeated":     func(f *Facts) { f.Countdown.Repeated = true },
		"deferred":     func(f *Facts) { f.RetryAt, f.Deferred = later, "not now" },
		"resuming":     func(f *Facts) { f.Resuming = true },
		"unresumed":    func(f *Facts) { f.Resuming, f.ResumeAt = true, later },
		"postponed":    func(f *Facts) { f.PostponedUntil = later },
		"prepared":     func(f *Facts) { f.Countdown.Prepared = true },
		"rechecked":    func(f *Facts) { f.Countdown.Prepared, f.Countdown.Rechecked = true, true },
		"owed":         func(f *Facts) { f.Owed = true },
		"unsent":       func(f *Facts) { f.Unsent = true },
		"backoff":      func(f *Facts) { f.UnlockAt, f.ReportAt = later, later },
		"rebooting":    func(f *Facts) { f.Rebooting = true },
		"target":       func(f *Facts) { f.Config.Pin = "2" },
	}
}

// facts describes a node that has just been offered version 2.
func facts(words []string) Facts {
	f := Facts{Now: noon(), Config: config.Default(), Checked: true, Validated: true, CheckAt: noon().Add(time.Hour), Offer: Offer{Release: releases("2").Releases[0]}}
	f.Config.Repositories, f.Config.TrustedRoot, f.Config.Strategy = []string{"http://r"}, "root.json", config.Immediate
	all := conditions()
	for _, word := range words {
		all[word](&f)
	}
	return f
}

func TestNext(t *testing.T) {
	for words, want := range map[string]string{
		"":                    "begin",
		"due":                 "check",
		"due unconfigured":    "wait updates are not set up",
		"due invalid":         "wait the configuration is invalid",
		"due manual":          "wait automatic updates are off",
		"unreachable":         "wait the last check failed",
		"paused":              "wait paused",
		"trial":               "wait the running version",
		"unsent":              "report",
		"unsent invalid":      "wait the configuration is invalid",
		"unsent owed backoff": "begin",
		"failed":              "wait retrying",
		"activated rebooting": "wait rebooting into 2",

		"partial":                      "download",
		"partial closed":               "download",
		"partial failed":               "wait retrying",
		"partial newer":                "cancel superseded by 3",
		"partial manual requested":     "download",
		"partial unconfigured offline": "download",
		"partial due manual offline":   "download",
		"partial force paused":         "wait paused",
		"partial target":               "download",

		"staged unvalidated":           "validate",
		"staged booting":               "wait the node has not finished",
		"staged":                       "ask",
		"staged permitted":             "drain",
		"staged open":                  "ask",
		"staged open permitted":        "drain",
		"staged drained":               "warn",
		"staged closed":                "wait outside the reboot window",
		"staged closed now":            "ask",
		"staged closed now permitted":  "drain",
		"staged force":                 "warn",
		"staged force booting":         "warn",
		"staged off now":               "ask",
		"staged off now permitted":     "drain",
		"staged withdrawn":             "cancel no longer offered",
		"staged withdrawn unreachable": "wait the last check failed",
		"staged withdrawn invalid":     "wait the configuration is invalid",
		"staged postponed":             "wait 2 was given up during an outage",
		"staged postponed off":         "wait 2 was given up during an outage",
		"staged postponed withdrawn":   "cancel",

		"staged open task":               "wait backup-shop.db.service is still running",
		"staged open task lock":          "wait backup-shop.db.service",
		"staged open task lock locked":   "abort backup-shop.db.service",
		"staged open task drained":       "warn",
		"staged open task now":           "ask",
		"staged open task now permitted": "drain",
		"staged closing task":            "ask",
		"staged closing task permitted":  "drain",
		"staged closed task":             "wait outside the reboot window",
		"staged task":                    "wait backup-shop.db.service is still running",
		"staged task now":                "ask",
		"staged task now permitted":      "drain",
		"staged task endless":            "ask",
		"staged task endless permitted":  "drain",
		"staged open task endless":       "wait backup-shop.db.service",
		"partial open task":              "download",

		"staged users":                                          "prepare",
		"staged users rechecked":                                "activate",
		"activated users rechecked":                             "wait logged-in users",
		"activated users rechecked now":                         "drain",
		"activated warned delayed rechecked":                    "drain",
		"activated warned delayed repeated":                     "prepare",
		"activated warned delayed repeated rechecked":           "ask",
		"activated warned delayed repeated rechecked confirmed": "reboot",

		"staged deferred":             "wait not now",
		"staged deferred lock locked": "abort not now",
		"staged undone closed":        "abort outside",
		"staged resuming owed":        "resume",
		"staged unresumed owed":       "wait the post-reboot hooks",
		"staged unresumed force":      "warn",
		"staged resuming booting":     "wait the node has not finished",
		"tried resuming trial":        "wait the running version",
		"withdrawn unresumed owed":    "wait up to date",

		"staged warned":           "prepare",
		"staged warned prepared":  "check",
		"staged warned rechecked": "activate",

		"staged warned rechecked withdrawn":        "cancel",
		"staged warned rechecked paused":           "abort paused",
		"staged warned prepared unreachable":       "abort the last check failed",
		"staged warned prepared unreachable force": "activate",
		"staged warned prepared withdrawn offline": "activate",
		"activated warned rechecked":               "ask",
		"activated warned rechecked confirmed":     "reboot",

		"staged denied":                                   "wait waits for b",
		"staged denied now":                               "wait waits for b",
		"staged permitted deferred":                       "abort not now",
		"activated warned rechecked force":                "reboot",
		"activated warned rechecked due":                  "check",
		"activated warned rechecked due unsent confirmed": "reboot",

		"staged lock":                  "lock",
		"staged lock now":              "lock",
		"staged lock force":            "warn",
		"staged lock closed":           "wait outside",
		"staged lock refused":          "wait held by b",
		"staged lock refused closed":   "abort outside",
		"staged lock locked":           "ask",
		"staged lock locked permitted": "drain",
		"staged lock locked failed":    "abort retrying",

		"staged off":                       "prepare",
		"staged off prepared":              "check",
		"staged never rechecked":           "activate",
		"activated off":                    "wait 2 starts at the next reboot",
		"activated off locked":             "abort",
		"activated off paused":             "deactivate",
		"activated off manual":             "deactivate",
		"activated off withdrawn":          "cancel",
		"activated off unreachable":        "wait the last check failed",
		"activated off invalid":            "wait the configuration is invalid",
		"activated off manual unreachable": "deactivate",
		"staged off prepared offline":      "activate",

		"activated off unreachable pinned":           "cancel pinned to 1",
		"activated off invalid pinned":               "cancel pinned to 1",
		"activated off unreachable pinned requested": "wait the last check failed",
		"partial onward":                             "download",

		"tried trial owed":        "wait the running version",
		"tried":                   "conclude",
		"tried failed":            "wait retrying",
		"withdrawn owed booting":  "wait up to date",
		"owed off manual invalid": "unlock",
	} {
		step := Next(facts(strings.Fields(words)))
		if got := string(step.Action) + " " + step.Reason; !strings.HasPrefix(got, want) {
			t.Errorf("%q: %s, want %s", words, got, want)
		}
	}
}

// The alerts tell by the cause whether a wait is intended.
func TestCausesOfWaiting(t *testing.T) {
	for cause, states := range map[Cause][]string{
		ForLock:     {"staged lock", "staged lock refused"},
		ForPermit:   {"staged", "staged denied", "activated warned rechecked"},
		ForHook:     {"resuming", "staged permitted", "staged deferred", "staged unresumed"},
		ForWindow:   {"staged closed"},
		ForOperator: {"unconfigured", "manual", "activated off"},
		ForUsers:    {"activated users rechecked"},
		ForRollout:  {"paused"},
		ForRetry:    {"failed", "invalid", "unreachable", "staged postponed"},
		ForBoot:     {"trial", "staged booting"},
	} {
		if !slices.Contains(Causes(), cause) {
			t.Errorf("%s is not listed", cause)
		}
		for _, words := range states {
			if got := Next(facts(strings.Fields(words))).Cause; got != cause {
				t.Errorf("%q: waits for %s, want %s", words, got, cause)
			}
		}
	}
}

func TestNoUnaskedRebootWithoutEveryPermission(t *testing.T) {
	random, all, reboots := rand.New(rand.NewPCG(1, 1)), slices.Sorted(maps.Keys(conditions())), 0
	for range 20000 {
		words := []string{"activated", "warned", "rechecked", "confirmed"}[random.IntN(2):]
		for range random.IntN(5) {
			words = append(words, all[random.IntN(len(all))])
		}
		f := facts(words)
		if Next(f).Action != Reboot || f.Requested {
			continue
		}
		reboots++
		start, _ := f.Config.Windows.Next(f.Now)
		if !f.Countdown.Permitted || !f.Countdown.Confirmed {
			t.Fatalf("reboots without its permit with %v", words)
		}
		if !f.Countdown.Drained || f.Countdown.Early() || f.Resuming || f.PostponedUntil.After(f.Now) {
			t.Fatalf("reboots without its hooks, or too soon, with %v", words)
		}
		if f.Trial || f.Invalid || !f.Config.Automatic || !f.Checked || !f.Validated || f.Offer.Hold != "" || f.Offer.Version() != f.Version ||
			start.After(f.Now) || f.Config.Strategy == config.Off || f.Config.Strategy.Locks() && !f.Countdown.Locked {
			t.Fatalf("reboots with %v", words)
		}
	}
	if reboots == 0 {
		t.Error("no state led to a reboot")
	}
}

func TestDelayAndBackoff(t *testing.T) {
	c := facts([]string{"open"}).Config
	for i, test := range [][2]time.Duration{
		{Delay(c, noon()), 5 * time.Minute},
		{Delay(config.Default(), noon()), 5 * time.Minute},
		{Delay(c, noon().Add(58*time.Minute)), time.Minute},
		{Backoff(0, time.Hour, 0), 45 * time.Minute},
		{Backoff(3, time.Hour, 0.5), 8 * time.Second},
		{Backoff(1000, time.Hour, 1), 75 * time.Minute},
	} {
		if test[0] != test[1] {
			t.Errorf("%d: %v, want %v", i, test[0], test[1])
		}
	}
}
