//go:build !purego

#include "textflag.h"

// Each of these three rows repeats one byte 16 times.
DATA rows<>+0(SB)/8, $0x0202020202020202
DATA rows<>+8(SB)/8, $0x0202020202020202
DATA rows<>+16(SB)/8, $0x2020202020202020
DATA rows<>+24(SB)/8, $0x2020202020202020
DATA rows<>+32(SB)/8, $0x5c5c5c5c5c5c5c5c
DATA rows<>+40(SB)/8, $0x5c5c5c5c5c5c5c5c
GLOBL rows<>(SB), RODATA|NOPTR, $48

// SPECIAL sets a bit in mask for each quote, backslash or control byte among the 16 bytes at addr.
// Flipping bit 1 turns a quote into 0x20, so one comparison finds it along with the control bytes.
#define SPECIAL(addr, mask) \
	MOVOU    addr, X0; \
	MOVO     X0, X1;   \
	PXOR     X4, X0;   \
	PMAXUB   X5, X0;   \
	PCMPEQB  X5, X0;   \
	PCMPEQB  X6, X1;   \
	POR      X1, X0;   \
	PMOVMSKB X0, mask

// func skipPlain(src []byte, i int) (at int, following uint32)
TEXT ·skipPlain(SB), NOSPLIT, $0-44
	MOVQ  src_base+0(FP), SI
	MOVQ  src_len+8(FP), DI
	MOVQ  i+24(FP), AX
	XORL  R8, R8
	LEAQ  -32(DI), DX // No block may begin after DX.
	CMPQ  AX, DX
	JGT   tail
	MOVOU rows<>+0(SB), X4
	MOVOU rows<>+16(SB), X5
	MOVOU rows<>+32(SB), X6

block:
	SPECIAL((SI)(AX*1), BX)
	SPECIAL(16(SI)(AX*1), CX)
	SHLL $16, CX
	ORL  CX, BX
	JNZ  found
	ADDQ $32, AX
	CMPQ AX, DX
	JLE  block

tail:
	CMPQ    AX, DI
	JGE     done
	MOVBLZX (SI)(AX*1), BX
	CMPL    BX, $0x5c
	JEQ     done
	XORL    $2, BX
	CMPL    BX, $0x20
	JLE     done
	INCQ    AX
	JMP     tail

found:
	BSFL BX, CX
	ADDQ CX, AX
	SHRL CX, BX
	LEAL -1(BX), R8

done:
	MOVQ AX, at+32(FP)
	MOVL R8, following+40(FP)
	RET
