package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
)

// derived makes the inputs that follow from the others, with the host's programs.
const derived = `sort -u words >sorted; sed '0~3d' sorted >sorted2; sed '0~997s/GET/PUT/' log >log2; cp log same
base64 log >log.b64; gzip -k log; xz -1k log; head -c "$(($0 * 20))" log >part; tar cf tree.tar tree; gzip -k tree.tar
head -n "$(($0 / 10))" log >tenth; sed '0~100!d' sorted >list`

// writeInputs writes a web server's log with a number of lines, and other files in proportion.
func writeInputs(dir string, lines int) error {
	random := rand.New(rand.NewPCG(1, 2))
	var log, words, numbers, json bytes.Buffer
	files := map[string][]byte{"count": []byte(strconv.Itoa(lines/10) + "\n")}
	paths := []string{"/", "/api/orders", "/static/app.js", "/login", "/café/menu", "/wp-admin/setup.php"}
	notes := append(make([]string, 97), " Error: upstream timed out", " WARNING: slow", " fatal")
	for i := range lines {
		start := log.Len()
		address, size := fmt.Sprintf("10.%d.%d.%d", random.IntN(4), random.IntN(250), random.IntN(250)), random.IntN(90_000)
		path := fmt.Sprint(paths[random.IntN(len(paths))], "?id=", random.IntN(1e6))
		log.Write(fmt.Appendf(nil, "%s - - [05/Jan/2027:%02d:%02d:%02d +0000] \"GET %s HTTP/1.1\" %d %d \"-\" \"Mozilla/5.0 (X11; Linux x86_64)\"%s\n",
			address, i/3600%24, i/60%60, i%60, path, []int{200, 200, 200, 304, 404}[random.IntN(5)], size, notes[random.IntN(len(notes))]))
		words.WriteString(strconv.FormatInt(random.Int64N(int64(lines))*2654435761%(1<<40), 36) + "\n")
		numbers.WriteString(strconv.Itoa(random.IntN(1e9)) + "\n")
		if i%3 == 0 {
			json.Write(fmt.Appendf(nil, `{"address":%q,"path":%q,"size":%d,"tags":["a","b"]}`+"\n", address, path, size))
		}
		name := fmt.Sprintf("tree/%d/%d.txt", i/3000, i/30)
		files[name] = append(files[name], log.Bytes()[start:]...)
	}
	files["log"], files["words"], files["numbers"], files["json"] = log.Bytes(), words.Bytes(), numbers.Bytes(), json.Bytes()
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, content, 0o644); err != nil {
			return err
		}
	}
	cmd := exec.Command("sh", "-ec", derived, strconv.Itoa(lines))
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "LC_ALL=C")
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("cannot make the inputs: %w: %s", err, output)
	}
	return nil
}
