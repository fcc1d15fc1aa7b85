package database

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestACopyKeepsItsRoleAndNamesNoGrantor(t *testing.T) {
	const rows = "\\connect shop\nGRANT a TO b GRANTED BY shop;\n"
	edited, err := sparingRole(strings.NewReader("ALTER ROLE app WITH PASSWORD 'old';\nGRANT a TO b WITH INHERIT TRUE GRANTED BY shop;\n"+rows), "app", true)
	require.NoError(t, err)
	text, err := io.ReadAll(edited)
	require.NoError(t, err)
	require.Equal(t, "GRANT a TO b WITH INHERIT TRUE;\n"+rows, string(text))
}

func TestADumpFromBeforeVersion16NamesNoGrantor(t *testing.T) {
	const later, rows = "GRANT a TO c WITH INHERIT TRUE GRANTED BY shop;\n", "\\connect shop\n"
	edited, err := sparingRole(strings.NewReader("GRANT a TO b GRANTED BY shop;\n"+later+rows), "app", false)
	require.NoError(t, err)
	text, err := io.ReadAll(edited)
	require.NoError(t, err)
	require.Equal(t, "GRANT a TO b;\n"+later+rows, string(text))
}

func TestOnlyStatementsGetTheNewNameOfADatabase(t *testing.T) {
	const size = 4096 // of the buffer
	rename := func(dump io.Reader) (string, error) {
		text, err := io.ReadAll(iotest.OneByteReader(renamed(dump, "`shop`", "`copy`")))
		return string(text), err
	}
	const statements = "CREATE DATABASE IF NOT EXISTS `shop`;\nUSE `shop`;\nALTER DATABASE `shop` CHARACTER SET latin1 ;\n"
	rest := "USE `shop2`;\nINSERT INTO `shop` VALUES (1);\n" + strings.Repeat("x", size) + "USE `shop`;\nend"
	text, err := rename(strings.NewReader(statements + rest))
	require.NoError(t, err)
	require.Equal(t, strings.ReplaceAll(statements, "shop", "copy")+rest, text)

	_, err = rename(strings.NewReader(statements + "USE `copy`;\n"))
	require.ErrorIs(t, err, errBothNames)
	_, err = rename(iotest.TimeoutReader(strings.NewReader("USE")))
	require.ErrorIs(t, err, iotest.ErrTimeout)
}
