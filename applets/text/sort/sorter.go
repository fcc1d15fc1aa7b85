package sort

import (
	"bufio"
	"bytes"
	"io"
	"os"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

const (
	blockSize = 32 << 10
	mergeSize = 16 // runs of one level are merged into one of the next
)

// A sorter collects lines in memory. Whenever they reach the limit, it sorts them into a temporary file.
type sorter struct {
	*options
	blocks [][]byte // whole lines, each with its end; a block never grows, so nothing is copied twice
	count  int      // of the lines in blocks
	cost   int64    // the bytes that it takes to sort them
	runs   []*run   // in the order of the input, which equal lines keep
	made   int      // how many temporary files were created
}

// read takes all input. Nothing is written to a temporary file after it has returned.
func (s *sorter) read(c *cli.Call, files []string) error {
	var spillErr error
	complete := 0
	_ = c.EachInput(files, func(_ string, r io.Reader) error { // it prints its errors
		if spillErr != nil {
			return nil
		}
		err := c.Lines(r, s.end, func(line []byte) error {
			spillErr = s.add(line)
			return spillErr
		})
		if spillErr != nil {
			return nil
		}
		if err == nil {
			complete++
		}
		return err
	})
	if spillErr != nil {
		return cli.ExitWith(exitTrouble, spillErr)
	}
	if complete < max(len(files), 1) {
		return cli.Exit(exitTrouble) // half of the lines in order would be mistaken for all
	}
	return nil
}

func (s *sorter) add(line []byte) error {
	if s.isFull() {
		if err := s.spill(); err != nil {
			return err
		}
	}
	last := len(s.blocks) - 1
	if last < 0 || cap(s.blocks[last])-len(s.blocks[last]) <= len(line) {
		if last >= 0 {
			s.cost += int64(cap(s.blocks[last]) - len(s.blocks[last])) // which stays unused
		}
		s.blocks = append(s.blocks, make([]byte, 0, max(blockSize, len(line)+1)))
		last++
	}
	s.blocks[last] = append(s.blocks[last], line...)
	if line[len(line)-1] != s.end {
		s.blocks[last] = append(s.blocks[last], s.end)
	}
	s.count++
	s.cost += int64(len(line) + s.order.Cost(len(line)))
	return nil
}

// isFull gives the lines half of the limit, because the heap doubles between two garbage collections.
func (s *sorter) isFull() bool {
	if s.memory == 0 && 2*s.cost > minDefaultMemory {
		s.memory = defaultMemory()
	}
	return s.memory > 0 && 2*s.cost > s.memory
}

// take returns the lines that are in memory, sorted and without their ends, and forgets them.
func (s *sorter) take() [][]byte {
	lines := make([][]byte, 0, s.count)
	for _, block := range s.blocks {
		for len(block) > 0 {
			end := bytes.IndexByte(block, s.end)
			lines = append(lines, block[:end])
			block = block[end+1:]
		}
	}
	s.blocks, s.count, s.cost = nil, 0, 0
	return s.order.Sort(lines, s.unique)
}

// spill moves the lines from memory to a run. Merging runs early keeps few files open.
func (s *sorter) spill() error {
	err := s.addRun(0, nil)
	for err == nil && len(s.runs) >= mergeSize {
		first := len(s.runs) - mergeSize
		level := s.runs[first].level
		if level != s.runs[len(s.runs)-1].level {
			break
		}
		err = s.addRun(level+1, s.runs[first:])
	}
	return err
}

// addRun replaces the lines in memory, and the given last runs, with one run.
func (s *sorter) addRun(level int, replaced []*run) error {
	merged, err := newRun(s.tempDirs, s.made, level)
	if err != nil {
		return err
	}
	s.made++
	err = merged.fill(func(w *bufio.Writer) error { return s.merge(w, replaced) })
	for _, r := range replaced {
		r.close()
	}
	s.runs = append(s.runs[:len(s.runs)-len(replaced)], merged)
	return err
}

// merge writes the lines of runs and those in memory. It leaves an error of w to the caller's Flush.
func (s *sorter) merge(w *bufio.Writer, runs []*run) error {
	emit := s.emitter(w)
	lines := s.take()
	if len(runs) == 0 {
		for _, line := range lines {
			emit(line)
		}
		return nil
	}
	sources := lists.Map(runs, func(r *run) func() ([]byte, error) { return r.lines(s.end) })
	sources = append(sources, func() ([]byte, error) {
		if len(lines) == 0 {
			return nil, io.EOF
		}
		line := lines[0]
		lines = lines[1:]
		return line, nil
	})
	return s.order.Merge(sources, s.unique, emit)
}

func (s *sorter) write(w *bufio.Writer) error { return s.merge(w, s.runs) }

func (s *sorter) writeFile(name string) error {
	f, err := os.Create(name)
	if err != nil {
		return cli.Cannot("create", name, err)
	}
	defer func() { _ = f.Close() }() // after an error
	w := bufio.NewWriterSize(f, blockSize)
	if err := s.write(w); err != nil {
		return err
	}
	if err := w.Flush(); err != nil {
		return cli.Cannot("write", name, err)
	}
	if err := f.Close(); err != nil {
		return cli.Cannot("write", name, err)
	}
	return nil
}

func (s *sorter) close() {
	for _, r := range s.runs {
		r.close()
	}
}
