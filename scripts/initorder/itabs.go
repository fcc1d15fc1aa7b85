package main

import (
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
)

// At each start, Go's runtime puts all method tables (itabs) of the program into a hash table, and so touches a page of
// almost every type. This file makes that table in the file instead, and tells the runtime that no itab is left to add.

const spaceSymbol = "github.com/corebox-os/corebox/pkg/base/itabspace.table"

// Offsets in the runtime's structures, on 64-bit architectures.
const (
	word = 8

	moduleTypes, moduleItabOffset, moduleItabSize = 37 * word, 40 * word, 41 * word // in moduledata
	itabInterface, itabType, itabHash, itabFun    = 0, word, 2 * word, 3 * word
	typeHash, interfaceMethodCount                = 2 * word, 8 * word
	tableSize, tableCount, tableEntries           = 0, word, 2 * word
)

var errLayout = errors.New("this version of Go stores its itabs in another way")

// An itab is what the hash table needs of one.
type itab struct {
	address uint64
	hash    uint32
}

// fillItabTable is only for a program with one of the testedRuntimes.
func fillItabTable(name string) error {
	p, err := openProgram(name)
	if err != nil {
		return err
	}
	module, pointer, space := p.symbols["runtime.firstmoduledata"], p.symbols["runtime.itabTable"], p.symbols[spaceSymbol]
	starter := p.symbols["runtime.itabTableInit"]
	isModule := p.word(module.Value+moduleTypes) == p.symbols["runtime.types"].Value
	isStarter := p.word(pointer.Value) == starter.Value && starter.Size == tableEntries+p.word(starter.Value+tableSize)*word
	if p.isOutside || !isModule || !isStarter {
		return errLayout
	}
	if space.Size == 0 {
		return errors.New("it does not import pkg/base/itabspace")
	}
	itabs, err := p.itabs(module.Value)
	if err != nil {
		return err
	}
	entries, err := hashTable(itabs, p.word(space.Value+tableSize))
	if err != nil {
		return err
	}
	for i, address := range entries {
		p.setWord(space.Value+tableEntries+uint64(i)*word, address)
	}
	p.setWord(space.Value+tableCount, uint64(len(itabs)))
	p.setWord(pointer.Value, space.Value)
	p.setWord(module.Value+moduleItabSize, 0)
	if p.isOutside {
		return errLayout
	}
	return os.WriteFile(name, p.bytes, 0o755)
}

// hashTable places the itabs as the runtime's itabTableType.add does.
func hashTable(itabs []itab, size uint64) ([]uint64, error) {
	if uint64(len(itabs)) > size/2 {
		return nil, fmt.Errorf("it has %d itabs; double the slots of pkg/base/itabspace", len(itabs))
	}
	entries := make([]uint64, size)
	for _, t := range itabs {
		slot := uint64(t.hash) % size
		for step := uint64(1); entries[slot] != 0; step++ {
			slot = (slot + step) % size
		}
		entries[slot] = t.address
	}
	return entries, nil
}

// itabs walks the list that the linker has made. Each repeats the hash of its type, which confirms the layout.
func (p *program) itabs(module uint64) (all []itab, err error) {
	address := p.word(module+moduleTypes) + p.word(module+moduleItabOffset)
	end := address + p.word(module+moduleItabSize)
	for address < end {
		inter := p.word(address + itabInterface)
		hash := uint32(p.word(p.word(address+itabType) + typeHash))
		if p.isOutside || uint32(p.word(address+itabHash)) != hash {
			return nil, errLayout
		}
		all = append(all, itab{address, uint32(p.word(inter+typeHash)) ^ hash})
		methods := p.word(inter + interfaceMethodCount)
		if p.word(address+itabFun) == 0 { // the type does not implement the interface
			methods = 1
		}
		address += itabFun + methods*word
	}
	if address != end || len(all) == 0 {
		return nil, errLayout
	}
	return all, nil
}

// A program is an ELF file in memory, which is read and written by the addresses that it has when it runs.
type program struct {
	bytes     []byte
	segments  []*elf.Prog
	symbols   map[string]elf.Symbol
	isOutside bool // an address was not in the file
}

func openProgram(name string) (*program, error) {
	file, err := elf.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // it was only read
	if file.Type != elf.ET_EXEC || file.Class != elf.ELFCLASS64 || file.ByteOrder != binary.LittleEndian {
		return nil, errors.New("it is not a little-endian 64-bit program with fixed addresses")
	}
	symbols, err := file.Symbols()
	if err != nil {
		return nil, err
	}
	p := &program{segments: file.Progs, symbols: map[string]elf.Symbol{}}
	for _, s := range symbols {
		p.symbols[s.Name] = s
	}
	p.bytes, err = os.ReadFile(name)
	return p, err
}

func (p *program) at(address uint64) []byte {
	for _, s := range p.segments {
		if s.Type == elf.PT_LOAD && address >= s.Vaddr && address+word <= s.Vaddr+s.Filesz {
			return p.bytes[s.Off+address-s.Vaddr:][:word]
		}
	}
	p.isOutside = true
	return make([]byte, word)
}

func (p *program) word(address uint64) uint64    { return binary.LittleEndian.Uint64(p.at(address)) }
func (p *program) setWord(address, value uint64) { binary.LittleEndian.PutUint64(p.at(address), value) }
