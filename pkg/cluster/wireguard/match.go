package wireguard

import (
	"slices"

	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// A match is a part of an nftables rule. Some load the register, and others compare it.
type match []expr.Any

const register = unix.NFT_REG_1

func meta(key expr.MetaKey) match { return match{&expr.Meta{Key: key, Register: register}} }

func connection(key expr.CtKey) match { return match{&expr.Ct{Key: key, Register: register}} }

func transport(offset, size uint32) match {
	return match{&expr.Payload{DestRegister: register, Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: size}}
}

func equals(value ...byte) match {
	return match{&expr.Cmp{Op: expr.CmpOpEq, Register: register, Data: value}}
}

func in(set string) match { return match{&expr.Lookup{SourceRegister: register, SetName: set}} }

func notIn(set string) match {
	return match{&expr.Lookup{SourceRegister: register, SetName: set, Invert: true}}
}

func verdict(kind expr.VerdictKind) match { return match{&expr.Verdict{Kind: kind}} }

func protocol(number byte) match { return slices.Concat(meta(expr.MetaKeyL4PROTO), equals(number)) }

// leavesThrough matches by name, so the interface need not exist.
func leavesThrough(device string) match {
	name := make([]byte, unix.IFNAMSIZ)
	copy(name, device)
	return slices.Concat(meta(expr.MetaKeyOIFNAME), equals(name...))
}

func fromOwnAddress(op expr.CmpOp) match {
	return match{
		&expr.Fib{Register: register, ResultADDRTYPE: true, FlagSADDR: true},
		&expr.Cmp{Op: op, Register: register, Data: binaryutil.NativeEndian.PutUint32(unix.RTN_LOCAL)},
	}
}

func bitwise(mask, xor uint32) match {
	encode := binaryutil.NativeEndian.PutUint32
	return match{&expr.Bitwise{SourceRegister: register, DestRegister: register, Len: 4, Mask: encode(mask), Xor: encode(xor)}}
}

func hasOutsideMark() match {
	return slices.Concat(meta(expr.MetaKeyMARK), bitwise(markMask, 0), equals(binaryutil.NativeEndian.PutUint32(outsideMark)...))
}

func setOutsideMark() match {
	store := match{&expr.Meta{Key: expr.MetaKeyMARK, Register: register, SourceRegister: true}}
	return slices.Concat(meta(expr.MetaKeyMARK), bitwise(^uint32(markMask), outsideMark), store)
}
