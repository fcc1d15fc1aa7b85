package composefile

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// readCheckout reads fleet/shop of a repository, beside which a host has its own files. OUTSIDE stands for the directory of those.
func readCheckout(t *testing.T, checkout project.Checkout, files map[string]string) (project.Loaded, error) {
	t.Helper()
	outside := t.TempDir()
	checkout.Root = filepath.Join(outside, "repository")
	dir := filepath.Join(checkout.Root, "fleet/shop")
	files["../../../host.env"], files["../../../host.yaml"] = "A=of-the-host", "services: {other: {image: other}}"
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(strings.ReplaceAll(text, "OUTSIDE", outside)), 0o644))
	}
	require.NoError(t, os.Symlink("../..", filepath.Join(dir, "top")))
	return testReader(t, project.LoadRequest{Files: []string{filepath.Join(dir, "compose.yaml")}, Checkout: &checkout}).read(t.Context())
}

func TestNoPathOfAProjectLeavesItsRepository(t *testing.T) {
	const web = "services: {web: {image: web, "
	for _, text := range []string{
		"include: [PATH.yaml]",
		"include: [{path: other.yaml, env_file: PATH.env}]",
		"include: [nested.yaml]",
		web + "extends: {file: PATH.yaml, service: other}}}",
		web + "env_file: PATH.env}}",
		web + "env_file: [{path: PATH.env, required: false}]}}",
		web + "label_file: PATH.env}}",
		web + "configs: [c]}}\nconfigs: {c: {file: PATH.env}}",
		web + "secrets: [s]}}\nsecrets: {s: {file: PATH.env}}",
		web + "}}\nx-corebox: {env-file: PATH.env}",
		web + "volumes: ['d:/d'], x-corebox: {backup: {repository: 'sftp:h:/r', password: a-long-password, ssh-key: PATH.env, known-hosts: PATH.env}}}}\nvolumes: {d: }",
		web + "volumes: ['../../../host.env:/a:ro']}}",
		web + "volumes: ['${PWD}/../../..:/a:ro']}}",
		web + "volumes: ['~/.ssh:/a:ro']}}",
		web + "security_opt: ['seccomp=../../../host.env']}}",
	} {
		for _, path := range []string{"../../../host", "OUTSIDE/host", "OUTSIDE/repository/fleet/shop/top/../host"} {
			files := map[string]string{
				"compose.yaml": strings.ReplaceAll(text, "PATH", path), "nested.yaml": "include: [" + path + ".yaml]", "other.yaml": web + "}}",
			}
			_, err := readCheckout(t, project.Checkout{}, files)
			require.ErrorContains(t, err, errOutside.Error(), files["compose.yaml"])
		}
	}
	_, err := readCheckout(t, project.Checkout{}, map[string]string{"compose.yaml": "include: ['oci://registry.invalid/project']"})
	require.ErrorContains(t, err, "the repository has no such file")

	loaded, err := readCheckout(t, project.Checkout{}, map[string]string{
		"compose.yaml": web + "volumes: ['../../shared.conf:/a:ro', 'OUTSIDE/host.env:/of-the-node:ro']}}", "../../shared.conf": "shared",
	})
	require.NoError(t, err)
	equal(t, "the files", paths(loaded.Services[0].Files), "parent2/shared.conf")
}

func TestVariablesNeedNotBeInGit(t *testing.T) {
	const compose = "services: {web: {image: web, env_file: db/.env, command: 'run ${A} ${B} $C ${D:-default}'}}"
	byHand := project.Inputs{
		Variables: map[string]string{"A": "a-by-hand", "B": "b-by-hand", "C": "c-by-hand"}, Files: map[string][]byte{"db/.env": []byte("P=p-by-hand")},
	}
	checkout := project.Checkout{ByHand: byHand.LastByHand(), Secrets: map[string][]byte{"shop.env": []byte("A=a-secret\r\n")}}
	load := func(files map[string]string) (project.Inputs, string) {
		t.Helper()
		loaded, err := readCheckout(t, checkout, files)
		require.NoError(t, err)
		text, err := json.Marshal(loaded.Services[0].Hidden)
		require.NoError(t, err)
		return loaded.Inputs, string(text)
	}
	inputs, values := load(map[string]string{"compose.yaml": compose, ".env": "A=a-git\nB=b-git\nD=d-git"})
	require.Equal(t, `["a-secret","b-git","c-by-hand","d-git","p-by-hand"]`, values)

	checkout.ByHand, checkout.Secrets = inputs.LastByHand(), map[string][]byte{"shop.db.env": []byte("P=p-secret")}
	_, values = load(map[string]string{"compose.yaml": compose})
	require.Equal(t, `["a-by-hand","b-by-hand","c-by-hand","p-secret"]`, values, "what Git has lost is gone")

	_, err := readCheckout(t, project.Checkout{Secrets: checkout.Secrets}, map[string]string{"compose.yaml": compose, ".env": "A=1\nB=1"})
	require.ErrorContains(t, err, "the variable C is not set; add it to the cluster's secret shop.env")
	_, err = readCheckout(t, project.Checkout{}, map[string]string{"compose.yaml": "services: {web: {image: '${IMAGE:?}'}}"})
	require.ErrorContains(t, err, "belongs in the cluster's secret shop.env")
	_, err = readCheckout(t, project.Checkout{}, map[string]string{"compose.yaml": compose, ".env": "A=1\nB=1\nC=1"})
	require.ErrorContains(t, err, "nodectl secret set shop.db.env")
	_, err = readCheckout(t, project.Checkout{}, map[string]string{"compose.yaml": compose, ".env": "A=1\nB=1\nC=1", "db/.env": "URL=${P}"})
	require.ErrorContains(t, err, "the variable P is not set; add it to the cluster's secret shop.db.env")
}

func TestAFileOfVariablesAndItsSecretSeeEachOther(t *testing.T) {
	const url = "URL=db://u:${P}@h"
	for _, row := range []struct{ name, inGit, secret, byHand, want string }{
		{"the password is in the secret", url, "P=secret", "", "db://u:secret@h"},
		{"Git has a placeholder", "P=changeme\n" + url, "P=secret", "", "db://u:secret@h"},
		{"the password is from the last deploy", url, "", "by-hand", "db://u:by-hand@h"},
		{"the URL is in the secret", "P=in-git", url, "", "db://u:in-git@h"},
		{"the secret refers to itself", "OTHER=1", "P=secret\n" + url, "", "db://u:secret@h"},
		{"a comment is no reference", "# ${P}\nURL=plain${Q:-}-url", "", "", "plain-url"},
		{"both have a BOM and CRLF", "\ufeffURL=in-git\r\n", "\ufeffURL=secret-url\r\n", "", "secret-url"},
		{"the secret is UTF-16", "URL=in-git", "\xff\xfeU\x00R\x00L\x00=\x00s\x00e\x00c\x00r\x00e\x00t\x00", "", "secret"},
		{"Git has UTF-16", "\xff\xfeA\x00=\x001\x00", "URL=secret-url", "", "secret-url"},
		{"nothing has the password", url, "", "", ""},
	} {
		checkout := project.Checkout{Secrets: map[string][]byte{"shop.env": []byte(row.secret)}}
		if row.byHand != "" {
			checkout.ByHand.Variables = map[string]string{"P": row.byHand}
		}
		loaded, err := readCheckout(t, checkout, map[string]string{"compose.yaml": "services: {web: {image: web, command: 'run ${URL}'}}", ".env": row.inGit})
		if row.want == "" {
			assert.ErrorContains(t, err, "the variable P is not set", row.name)
			continue
		}
		assert.NoError(t, err, row.name)
		assert.Equal(t, row.want, loaded.Inputs.Variables["URL"], row.name)
	}
}

func TestADeployByHandChoosesNoNodesSecretsOrFilesOfOthers(t *testing.T) {
	const web = "services: {web: {image: web, "
	const plain, selector = web + "}}\n", web + "}}\nx-corebox: {selector: '${X}'}"
	for _, row := range []struct {
		compose, inGit, value string
		isRefused             bool
	}{
		{selector, "", "role=db", true},
		{selector, "", "", true},
		{selector, "X=role=web", "role=db", false},
		{plain + "x-corebox: {selector: 'role=${X:-web}'}", "", "db", true},
		{plain + "x-corebox: {selector: '${UNSET:-${X}}'}", "", "role=db", true},
		{plain + "x-base: &base {selector: $X}\nx-corebox: {<<: *base}", "", "role=db", true},
		{plain + "x-corebox: {selector: '${B}'}", "A=${X}\nB=${A}", "role=db", true},
		{plain + "x-corebox: {registry-auth: '${X}'}", "", "git-token", true},
		{plain + "include: ['${X}']", "", "../other/compose.yaml", true},
		{plain + "include: [{path: ../other/compose.yaml, env_file: '${X}'}]", "", "../other/.env", true},
		{web + "extends: {file: '${X}', service: other}}}", "", "../other/compose.yaml", true},
		{web + "env_file: '${X}'}}", "", "../other/.env", true},
		{web + "label_file: ['${X}']}}", "", "../other/.env", true},
		{web + "configs: [c]}}\nconfigs: {c: {file: '${X}'}}", "", "../other/.env", true},
		{web + "volumes: ['${X}:/a:ro']}}", "", "../other", true},
		{web + "volumes: [{type: bind, source: '${PWD}/${X}', target: /a, read_only: true}]}}", "", "../other", true},
		{web + "volumes: ['${X}:/a']}}", "", "/srv/data", false},
		{web + "volumes: ['${X}:/a']}}", "", "./data", false},
		{web + "environment: {selector: '${X}'}}}\nx-corebox: {selector: role=web, parallel: '${X}'}", "", "2", false},
	} {
		checkout := project.Checkout{ByHand: project.HandInputs{Variables: map[string]string{"X": row.value}}}
		files := map[string]string{"compose.yaml": row.compose, ".env": row.inGit, "../other/.env": "A=1", "../other/compose.yaml": "services: {other: {image: other}}"}
		_, err := readCheckout(t, checkout, files)
		if row.isRefused {
			assert.ErrorContains(t, err, "cannot take the variable X from the last deploy by hand", row.compose)
		} else {
			assert.NoError(t, err, row.compose)
		}
	}

	checkout := project.Checkout{ByHand: project.HandInputs{Files: map[string][]byte{".env": []byte("X=role=db")}}}
	_, err := readCheckout(t, checkout, map[string]string{"compose.yaml": selector})
	require.ErrorContains(t, err, "compose.yaml:2: x-corebox.selector cannot take the variable X")
	checkout.Secrets = map[string][]byte{"shop.env": []byte("X=role=web")}
	loaded, err := readCheckout(t, checkout, map[string]string{"compose.yaml": selector})
	require.NoError(t, err)
	require.Equal(t, "role=web", loaded.Options.Selector.String())
}

func TestAMistakeInASecretNamesTheSecret(t *testing.T) {
	for _, secret := range []string{
		"P='canary", "a canary", "P=${canary", "P=pa$canary", "P=canary\xe9", "P=db://u:${UNSET}@canary",
	} {
		for _, files := range []map[string]string{{}, {".env": "A=1\nB=2\n"}} {
			files["compose.yaml"] = "services: {web: {image: web, command: 'run ${P}'}}"
			_, err := readCheckout(t, project.Checkout{Secrets: map[string][]byte{"shop.env": []byte(secret)}}, files)
			if !assert.Error(t, err, secret) {
				continue
			}
			shown := new(reader).redact(err.Error())
			assert.Contains(t, shown, "the cluster's secret shop.env:", secret)
			assert.NotContains(t, shown, "shop/.env", secret)
			assert.NotContains(t, shown, "canary", secret)
		}
	}
}

func TestACommitMayRemoveAProfileOfTheLastDeploy(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "compose.yaml")
	require.NoError(t, os.WriteFile(file, []byte("services: {web: {image: web}}"), 0o600))
	request := project.LoadRequest{Files: []string{file}, Profiles: []string{"debug"}, Checkout: &project.Checkout{Root: dir}}
	_, err := testReader(t, request).read(t.Context())
	require.NoError(t, err)
}

func TestAPastedSelectorNamesItsOddSpace(t *testing.T) {
	_, err := readCheckout(t, project.Checkout{}, map[string]string{"compose.yaml": "services: {web: {image: web}}\nx-corebox:\n  selector:\u00a0role=web\n"})
	require.ErrorContains(t, err, "x-corebox has a no-break or zero-width space")
}

func TestNeitherAPointerNorACiphertextIsContent(t *testing.T) {
	const sealed = "ENC[AES256_GCM,data:Zm9v,iv:YmFy,tag:YmF6,type:str]"
	const sealedFile = "PASSWORD=" + sealed + "\nsops_mac=" + sealed + "\n"
	pointer := "version https://git-lfs.github.com/spec/v1\noid sha256:" + strings.Repeat("0", 64) + "\nsize 5\n"
	const withSecret = "services: {web: {image: web, secrets: [key]}}\nsecrets: {key: {file: key.pem}}"
	for _, c := range []struct{ compose, file, text, want string }{
		{"services: {web: {image: web, volumes: ['./www:/www']}}", "www/logo.png", pointer, "Git LFS"},
		{"services: {web: {image: web, configs: [site]}}\nconfigs: {site: {file: site.conf}}", "site.conf", pointer, "Git LFS"},
		{withSecret, "key.pem", pointer, "Git LFS"},
		{"services: {web: {image: web, env_file: web.env}}", "web.env", pointer, "Git LFS"},
		{"include: [other.yaml]", "other.yaml", pointer, "Git LFS"},
		{"", "compose.yaml", pointer, "Git LFS"},
		{withSecret, "key.pem", `{"data": "` + sealed + `"}`, "SOPS"},
		{"services: {web: {image: web, environment: {A: '${PASSWORD}'}}}", ".env", sealedFile, "SOPS"},
		{"services: {web: {image: web, env_file: web.env}}", "web.env", sealedFile, "SOPS"},
		{"services: {web: {image: web, env_file: web.env}}", "web.env", "{\n\t\"data\": \"" + sealed + "\"\n}\n", "SOPS"},
	} {
		files := map[string]string{"compose.yaml": c.compose}
		files[c.file] = c.text
		_, err := readCheckout(t, project.Checkout{}, files)
		require.ErrorContains(t, err, c.want, c.file)
		require.ErrorContains(t, err, c.file)
	}

	replaced := project.Checkout{Secrets: map[string][]byte{project.VariablesSecret(testReader(t, project.LoadRequest{}).request.Group, "web.env"): []byte("PASSWORD=plain")}}
	loaded, err := readCheckout(t, replaced, map[string]string{"compose.yaml": "services: {web: {image: web, env_file: web.env}}", "web.env": sealedFile})
	require.NoError(t, err, "the cluster's secret replaces the ciphertext")
	require.Equal(t, map[string]string{"PASSWORD": "plain"}, loaded.Services[0].Environment())
}

func TestTheDefinitionsShowAMissingSource(t *testing.T) {
	loaded, err := readCheckout(t, project.Checkout{}, map[string]string{"www/index.html": "", "compose.yaml": `services:
  web: {image: web, volumes: ["./www:/www:ro", "./certs:/certs:ro", "./site.conf:/site.conf", "./cache:/cache", "./uploads/small:/small:ro"]}
  worker: {image: web, volumes: ["./uploads:/uploads"]}`})
	require.NoError(t, err)
	require.Equal(t, []string{"./certs", "./site.conf"}, loaded.Services[0].MissingSources(loaded.Services))
}
