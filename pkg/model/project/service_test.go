package project

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/codec"
)

// A field without a row would be stored beside the definition, where the previous release refuses it.
func TestEachSettingHasARow(t *testing.T) {
	keys := []string{"password"}
	for _, row := range settingsTable {
		require.NotEmpty(t, row.Name)
		keys = append(keys, row.Key)
	}
	var tags []string
	for field := range reflect.TypeFor[Settings]().Fields() {
		key, option, _ := strings.Cut(field.Tag.Get("json"), ",")
		require.Contains(t, []string{"omitempty", "omitzero"}, option, field.Name)
		tags = append(tags, key)
	}
	require.ElementsMatch(t, tags, keys)
	require.Empty(t, Settings{}.Stored())
}

// withRow gives the setting AutoUpdate another row, as if it were new.
func withRow(t *testing.T, row codec.Setting) {
	released := settingsTable
	t.Cleanup(func() { settingsTable = released })
	row.Key, row.Name = "auto-update", "the new setting"
	settingsTable = slices.Clone(released)
	settingsTable[slices.IndexFunc(released, func(other codec.Setting) bool { return other.Key == row.Key })] = row
}

func TestARowSaysWhatAChangeRestarts(t *testing.T) {
	web := parse(t, `{"name":"web","definition":{"depends_on":{"db":{"restart":true}}}}`)
	rendered := func(db Service, name string) string {
		return string(field[object](decode[object](Render("shop", "/secrets", "", []Service{db, web}, nil)), "services")[name])
	}
	old := parse(t, `{"name":"db","definition":{"image":"db"}}`)
	now := old
	now.AutoUpdate = "daily"
	for _, restarts := range []codec.Restart{codec.Nothing, codec.Dependents, codec.Containers} {
		withRow(t, codec.Setting{Restarts: restarts})
		require.Equal(t, []string{"the new setting"}, ChangedKeys(old, now))
		require.Equal(t, restarts == codec.Containers, old.Summary() != now.Outlined().Summary())
		require.Equal(t, restarts == codec.Containers, rendered(old, "db") != rendered(now, "db"))
		require.Equal(t, restarts != codec.Nothing, rendered(old, "web") != rendered(now, "web"))
	}
}

func TestARowSaysWhetherAnOutlineHasTheSetting(t *testing.T) {
	s := Service{AutoUpdate: "daily", Routes: []Route{{Host: "a.test"}}, Password: []byte("a")}
	require.Equal(t, Settings{OutlineSummary: s.Summary()}, s.Outlined().Settings)
	withRow(t, codec.Setting{IsInOutline: true})
	require.Equal(t, Settings{OutlineSummary: s.Summary(), AutoUpdate: "daily"}, s.Outlined().Settings)
}

func TestASettingThatNeedsAnAbilitySaysSo(t *testing.T) {
	withRow(t, codec.Setting{Needs: 20})
	s := Service{Name: "db", Definition: Definition{}, AutoUpdate: "daily"}
	require.Equal(t, "the new setting", s.IgnoredAt(19))
	require.Empty(t, s.IgnoredAt(20))
	require.Empty(t, Service{}.IgnoredAt(0))

	stored := string(encode(s))
	require.Equal(t, `{"name":"db","definition":{"x-corebox-auto-update":"daily","x-corebox-needs":["auto-update"]}}`, stored)
	require.Equal(t, s, parse(t, stored))

	settingsTable = nil // as in a release before that setting
	_, err := ParseService(Pack([]byte(stored)))
	require.ErrorIs(t, err, codec.ErrLaterRelease)
	require.Equal(t, stored, string(encode(decode[Service]([]byte(stored)))))
}

func TestAServiceKeepsWhatALaterReleaseHasAdded(t *testing.T) {
	stored := strings.ReplaceAll(`{"name":"db","definition":{"image":"db",`+
		`"x-corebox":{"job":{"schedule":"daily","lock":"l",LATER},"backup":{"schedule":"","repository":"","environment":null,LATER},"backupOptions":{LATER},LATER},`+
		`"x-corebox-later":{LATER}},"files":[{"path":"a","mode":0,LATER}],"images":[{"name":"db","pinned":"db",LATER}],`+
		`"lock":{"name":"l","container":"c",LATER},LATER}`, "LATER", `"later":[1.0,{"b":1,"a":2}]`)
	s := parse(t, stored)
	require.Equal(t, stored, string(encode(s)))
	require.Equal(t, stored, string(encode(parse(t, string(encode(s.Stop()))).Start())))
	s.DeclaredTasks.NoBackupFirst = true
	require.Equal(t, stored, strings.Replace(string(encode(s)), `"noBackupFirst":true,`, "", 1))
}

func TestOnlyTheStoredKeysGiveAServiceSettings(t *testing.T) {
	s := parse(t, `{"auto-update":"daily","stopped":{},"password":"YQ==","definition":null}`)
	require.Zero(t, s)
}

func TestAnEditLeavesTheSettingsOfOtherCopies(t *testing.T) {
	s := Service{Routes: []Route{{Host: "a.test"}}, Password: []byte("a"), DeclaredTasks: Tasks{Backup: &Backup{Schedule: "daily"}}}
	before := string(encode(s))
	require.NotEqual(t, s.Routes, s.WithPasswordID(func([]byte) string { return "id" }).Routes)
	require.Empty(t, s.Stop().DeclaredTasks.Backup.Schedule)
	s.Tasks().Backup.Repository = "/other"
	require.Equal(t, before, string(encode(s)))
}
