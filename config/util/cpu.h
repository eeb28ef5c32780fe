/* cpu.h: what wide vector registers cost the code that runs after them. */
#ifndef KOFN_CONFIG_UTIL_CPU_H
#define KOFN_CONFIG_UTIL_CPU_H

/* Skylake and Cascade Lake lower a core's clock by up to a quarter after a 512-bit instruction. A
 * kernel that wins its own timing then slows TLS, the hashes and TCP by more than it saves. The
 * later CPUs with AVX-512 all have GFNI. */
static inline bool cpu_throttles_512_bits(void) {
#if defined(__x86_64__)
  return __builtin_cpu_supports("avx512f") && !__builtin_cpu_supports("gfni");
#else
  return false;
#endif
}

/* Call this after ISA-L's XOR or coding, which leave the upper halves of the vector registers in
 * use. Until those are cleared, Intel's CPUs treat SSE instructions as if they were that wide. */
static inline void cpu_clear_upper_halves(void) {
#if defined(__x86_64__)
  if (__builtin_cpu_supports("avx"))
    __asm__ volatile("vzeroupper" ::
                         : "xmm0", "xmm1", "xmm2", "xmm3", "xmm4", "xmm5", "xmm6", "xmm7", "xmm8",
                           "xmm9", "xmm10", "xmm11", "xmm12", "xmm13", "xmm14", "xmm15");
#endif
}

#endif
