package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/scripts/internal/publisher"
)

// githubRegistry is the only host that is given gh's token.
const githubRegistry = "ghcr.io"

// jobNames are those of the two workflows with a schedule, of their environments and of their secrets' files.
func jobNames() []string { return []string{"publish", "renew"} }

// A github is a repository there, as the program gh reaches it.
type github struct {
	*run
	name string // OWNER/NAME
}

// gh returns what the program prints. Its messages are in the error.
func (g github) gh(input string, args ...string) (string, error) {
	var output, messages strings.Builder
	cmd := g.prepareCommand("gh", args...)
	cmd.Env = append(cmd.Env, "GH_REPO=github.com/"+g.name, "GH_HOST=github.com")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &output, &messages
	err := execute(cmd)
	if errors.Is(err, exec.ErrNotFound) {
		return "", errors.New("cannot find gh, GitHub's command-line tool: install it, and run 'gh auth login --scopes write:packages'")
	}
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, strings.TrimSpace(messages.String()))
	}
	return strings.TrimSpace(output.String()), nil
}

// send makes a request below the repository in GitHub's API.
func (g github) send(method, path, body string) error {
	_, err := g.gh(body, "api", "repos/"+g.name+path, "--method", method, "--input", "-")
	return err
}

// get returns the pages of a response.
func get[T any](g github, path string) (pages []T, err error) {
	text, err := g.gh("", "api", "repos/"+g.name+path, "--paginate")
	if err != nil {
		return nil, err
	}
	for decoder := json.NewDecoder(strings.NewReader(text)); ; {
		var page T
		err := decoder.Decode(&page)
		if errors.Is(err, io.EOF) && len(pages) > 0 {
			return pages, nil
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read GitHub's response for %s%s: %w", g.name, path, err)
		}
		pages = append(pages, page)
	}
}

// getOne is get for what is no list.
func getOne[T any](g github, path string) (value T, err error) {
	pages, err := get[T](g, path)
	if err != nil {
		return value, err
	}
	return pages[0], nil
}

type githubRepository struct {
	DefaultBranch string `json:"default_branch"`
	HasPages      bool   `json:"has_pages"`
	Permissions   struct{ Admin bool }
}

type githubPages struct {
	BuildType string `json:"build_type"`
	URL       string `json:"html_url"`
}

func (s *setup) github() github { return github{s.run, s.settings.GitHub} }

func (s *setup) usesGitHubsRegistry() bool {
	return s.settings.GitHub != "" && strings.HasPrefix(s.settings.Destination, "oci://"+githubRegistry+"/")
}

// signIn finds what is wrong with gh's account BEFORE a key is created.
func (s *setup) signIn() error {
	s.destination = s.settings.Destination
	if s.settings.GitHub == "" {
		return nil
	}
	g := s.github()
	repository, err := getOne[githubRepository](g, "")
	if err != nil {
		return err
	}
	if !repository.Permissions.Admin {
		return fmt.Errorf("cannot set up %s: gh's account is not its administrator; name your fork with GITHUB=", g.name)
	}
	if !s.usesGitHubsRegistry() {
		return nil
	}
	// A classic token or gh's own lists its scopes. The registry takes no other kind.
	response, err := g.gh("", "api", "user", "--include")
	if err != nil {
		return err
	}
	if !strings.Contains(response, "write:packages") {
		return errors.New("cannot write to GitHub's registry with gh's token: run 'gh auth refresh --scopes write:packages', or use a classic token with that scope")
	}
	s.login, err = g.gh("", "api", "user", "--jq", ".login")
	if err != nil {
		return err
	}
	token, err := g.gh("", "auth", "token")
	s.destination = "oci://" + url.UserPassword(s.login, token).String() + "@" + strings.TrimPrefix(s.destination, "oci://")
	return err
}

// checkNoSecretOnGitHub protects what may be the last copy of another channel's keys.
func (s *setup) checkNoSecretOnGitHub() error {
	if s.settings.GitHub == "" {
		return nil
	}
	g := s.github()
	pages, err := get[struct{ Environments []struct{ Name string } }](g, "/environments")
	for _, page := range pages {
		for _, environment := range page.Environments {
			if !slices.Contains(jobNames(), environment.Name) {
				continue
			}
			secrets, err := g.gh("", "secret", "list", "--env", environment.Name)
			if err != nil {
				return err
			}
			if slices.Contains(strings.Fields(secrets), keysVariable) {
				return fmt.Errorf("cannot create new keys: the environment %s of %s has those of a channel; name its KEYS= and TO=, or delete its secret %s", environment.Name, g.name, keysVariable)
			}
		}
	}
	return err
}

// setUpGitHub can be repeated. The variable that lets the jobs run comes last.
func (s *setup) setUpGitHub() error {
	g := s.github()
	repository, err := getOne[githubRepository](g, "")
	if err != nil {
		return err
	}
	for _, name := range jobNames() {
		secret, err := os.ReadFile(filepath.Join(s.dir, name+".secret"))
		if err != nil {
			return err
		}
		if err := g.setEnvironment(name, repository.DefaultBranch, string(secret)); err != nil {
			return err
		}
	}
	variables := [][2]string{{"COREBOX_PUBLISH", "yes"}}
	if destination, _ := url.Parse(s.settings.Destination); destination.Scheme != "s3" { // Check has parsed it
		variables = append(variables, [2]string{"COREBOX_REGISTRY", destination.Host})
	}
	noPages := g.enablePages(repository)
	if noPages == nil {
		variables = append(variables, [2]string{"COREBOX_PAGES", "yes"})
	}
	for _, v := range slices.Backward(variables) {
		if _, err := g.gh("", "variable", "set", v[0], "--body", v[1]); err != nil {
			return err
		}
	}
	s.printSteps(repository.DefaultBranch, noPages, g.enableWorkflows())
	return nil
}

// setEnvironment limits an environment to a branch, and THEN gives it the secret.
func (g github) setEnvironment(name, branch, secret string) error {
	path := "/environments/" + name
	if err := g.send("PUT", path, `{"deployment_branch_policy": {"protected_branches": false, "custom_branch_policies": true}}`); err != nil {
		return err
	}
	path += "/deployment-branch-policies"
	present, err := getOne[struct {
		Count int `json:"total_count"`
	}](g, path)
	if err != nil {
		return err
	}
	if present.Count == 0 { // otherwise the owner has chosen
		policy, _ := json.Marshal(map[string]string{"name": branch, "type": "branch"}) // strings always encode
		if err := g.send("POST", path, string(policy)); err != nil {
			return err
		}
	}
	_, err = g.gh(secret, "secret", "set", keysVariable, "--env", name)
	return err
}

// enablePages leaves a site alone that GitHub builds from a branch.
func (g github) enablePages(repository githubRepository) error {
	if !repository.HasPages {
		return g.send("POST", "/pages", `{"build_type": "workflow"}`)
	}
	site, err := getOne[githubPages](g, "/pages")
	if err == nil && site.BuildType != "workflow" {
		return errors.New("the repository has a site already, which the download page would replace")
	}
	return err
}

func (g github) enableWorkflows() error {
	actions, err := getOne[struct{ Enabled bool }](g, "/actions/permissions")
	if err == nil && !actions.Enabled {
		err = g.send("PUT", "/actions/permissions", `{"enabled": true}`)
	}
	if err != nil {
		return err
	}
	for _, name := range append(jobNames(), "pages") {
		if _, err := g.gh("", "workflow", "enable", name+".yml"); err != nil {
			return err
		}
	}
	return nil
}

// printSteps lists what GitHub's API does not offer, or has refused.
func (s *setup) printSteps(branch string, noPages, noWorkflows error) {
	name := s.settings.GitHub
	steps := []string{fmt.Sprintf("Move %s to two drives.", s.offline)}
	switch {
	case s.usesGitHubsRegistry():
		steps = append(steps, fmt.Sprintf("In the settings of the package at https://%s, change its visibility to public, and under \"Manage Actions access\" give %s the role Write.",
			strings.TrimPrefix(s.settings.Destination, "oci://"), name))
	case strings.HasPrefix(s.settings.Destination, "s3://"):
		steps = append(steps, "Give the environments publish and renew the secrets AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.")
	default:
		steps = append(steps, "Give the environments publish and renew the variable COREBOX_REGISTRY_USER and the secret COREBOX_REGISTRY_PASSWORD.")
	}
	steps = append(steps, fmt.Sprintf("Commit %s, and push it to %s. The first release is built within a day, or after 'gh workflow run publish'.", publisher.File, branch))
	var refused []string
	if noWorkflows != nil {
		refused = append(refused, fmt.Sprintf("enable the workflows at https://github.com/%s/actions (%v)", name, noWorkflows))
	}
	if noPages != nil {
		refused = append(refused, fmt.Sprintf("set the source of Pages to GitHub Actions at https://github.com/%s/settings/pages (%v)", name, noPages))
	}
	if len(refused) > 0 {
		steps = append(steps, "Run 'make publisher' again after you "+strings.Join(refused, ", and ")+".")
	}
	s.terminal.Logf("\n%s has the jobs' secrets. These steps remain:", name)
	for i, step := range steps {
		s.terminal.Logf("%d. %s", i+1, step)
	}
}
