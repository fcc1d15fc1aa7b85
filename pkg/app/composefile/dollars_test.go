package composefile

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestADollarCutsNoValueAndPrintsNoPartOfIt(t *testing.T) {
	const uses, cut = "services: {web: {image: a, environment: {A: '${ADMIN}'}}}", "ADMIN=pa$sword123\n"
	for name, c := range map[string]struct{ compose, env, refused, want string }{
		"interpolated":      {compose: uses, env: cut, refused: "ADMIN"},
		"in double quotes":  {compose: uses, env: `ADMIN="pa$sword123"`, refused: "ADMIN"},
		"through another":   {compose: uses, env: "B=pa$sword123\nADMIN=x:${B}", refused: "ADMIN"},
		"passed on":         {compose: "services: {web: {image: a, environment: [ADMIN]}}", env: cut, refused: "ADMIN"},
		"in an env_file":    {compose: "services: {web: {image: a, env_file: .env}}", env: cut, refused: "ADMIN"},
		"as a secret":       {compose: "services: {web: {image: a, secrets: [s]}}\nsecrets: {s: {environment: ADMIN}}", env: cut, refused: "ADMIN"},
		"of an include":     {compose: "include: [other.yaml]", env: cut, refused: "ADMIN"},
		"for a build":       {compose: "services: {web: {build: {dockerfile_inline: FROM scratch, args: [ADMIN]}}}", env: cut, refused: "ADMIN"},
		"despite a comment": {compose: uses, env: "# not ${sword123}\n" + cut, refused: "ADMIN"},
		"only in a comment": {compose: "services: {web: {image: a, env_file: .env}}", env: "# or export $TOKEN\nTOKEN\nA=x", want: "x"},
		"in single quotes":  {compose: uses, env: "ADMIN='pa$sword123'", want: "pa$sword123"},
		"escaped":           {compose: uses, env: "ADMIN=pa$$sword123", want: "pa$sword123"},
		"set":               {compose: uses, env: "sword123=x\n" + cut, want: "pax"},
		"with a default":    {compose: uses, env: "# see $B\nADMIN=${B:-x}", want: "x"},
		"unused":            {compose: uses, env: "B=pa$sword123\nADMIN=x", want: "x"},
		"overridden":        {compose: "services: {web: {image: a, env_file: .env, environment: {ADMIN: x}}}", env: cut},
		"only mounted":      {compose: "services: {web: {image: a, volumes: ['./.env:/.env:ro']}}", env: cut},
	} {
		t.Run(name, func(t *testing.T) {
			var log bytes.Buffer
			defer logrus.SetOutput(logrus.StandardLogger().Out)
			logrus.SetOutput(&log)
			dir := t.TempDir()
			for file, text := range map[string]string{"compose.yaml": c.compose, "other.yaml": uses, ".env": c.env} {
				require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o644))
			}
			request := project.LoadRequest{Files: []string{filepath.Join(dir, "compose.yaml")}}
			r := testReader(t, request)
			loaded, err := r.read(t.Context())
			if c.refused != "" {
				require.ErrorContains(t, err, ".env: the value of "+c.refused+" has a $")
				require.NotContains(t, err.Error(), "sword123")
			} else {
				require.NoError(t, err)
				require.Equal(t, c.want, loaded.Services[0].Environment()["A"])
			}

			request.Identify = true
			_, err = testReader(t, request).load(t.Context(), nil)
			require.NoError(t, err, "the commands that deploy nothing still work")
			require.NotContains(t, log.String()+strings.Join(r.warnings, ""), "sword123")
		})
	}
}
