#include "platform/base/siphash.h"

#include "platform/base/bytes.h"

typedef struct state {
    uint64_t v[4];
} state;

static inline uint64_t rotated(uint64_t x, unsigned bits) { return x << bits | x >> (64 - bits); }

static inline void mix(state *s, unsigned rounds) {
    uint64_t a = s->v[0], b = s->v[1], c = s->v[2], d = s->v[3];
    for (; rounds > 0; rounds--) {
        a += b;
        c += d;
        b = rotated(b, 13) ^ a;
        d = rotated(d, 16) ^ c;
        a = rotated(a, 32);
        c += b;
        a += d;
        b = rotated(b, 17) ^ c;
        d = rotated(d, 21) ^ a;
        c = rotated(c, 32);
    }
    *s = (state){{a, b, c, d}};
}

static inline void take(state *s, uint64_t word) {
    s->v[3] ^= word;
    mix(s, 2);
    s->v[0] ^= word;
}

static uint64_t result(const state *s) { return s->v[0] ^ s->v[1] ^ s->v[2] ^ s->v[3]; }

cnk_siphash cnk_siphash_of(const uint64_t secret[2], const void *p, size_t len) {
    const uint8_t *at = p;
    cnk_siphash hash;
    uint64_t last = (uint64_t)len << 56;
    state s = {{secret[0] ^ UINT64_C(0x736f6d6570736575), secret[1] ^ UINT64_C(0x646f72616e646f6d) ^ 0xee,
                secret[0] ^ UINT64_C(0x6c7967656e657261), secret[1] ^ UINT64_C(0x7465646279746573)}};
    for (size_t left = len / 8; left > 0; left--, at += 8) take(&s, cnk_load_le64(at));
    for (size_t i = 0; i < len % 8; i++) last |= (uint64_t)at[i] << (8 * i);
    take(&s, last);
    s.v[2] ^= 0xee;
    mix(&s, 4);
    hash.part[0] = result(&s);
    s.v[1] ^= 0xdd;
    mix(&s, 4);
    hash.part[1] = result(&s);
    return hash;
}
