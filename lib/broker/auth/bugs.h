/* Bugs of logins with tokens that a test can put back, to see that they are found. */
#ifndef CNK_AUTH_BUGS_H
#define CNK_AUTH_BUGS_H

#ifdef CNK_TEST_HOOKS
enum cnk_auth_bug {
    CNK_AUTH_BUG_NONE,
    CNK_AUTH_BUG_ALG_TRUSTED,     /* a token that says it needs no signature is believed */
    CNK_AUTH_BUG_ZERO_IS_FOREVER, /* a token with no time left opens a session without an end */
    CNK_AUTH_BUG_JWT_NOT_A_USER,  /* the HTTP port stays open although keys are configured */
    CNK_AUTH_BUG_TOKEN_BREEDS,    /* a login with a delegation token may create another */
    CNK_AUTH_BUG_YOUNG_TOKEN      /* old metadata decides that a delegation token is unknown */
};
extern enum cnk_auth_bug cnk_auth_bug;
#define AUTH_BUG(b) (cnk_auth_bug == CNK_AUTH_BUG_##b)
#else
#define AUTH_BUG(b) 0
#endif

#endif
