/* Advice that several refusals give. */
#ifndef CNK_SQL_REMEDIES_H
#define CNK_SQL_REMEDIES_H

#define SQL_REGEXP_SPLIT_REMEDY "string_to_array(regexp_replace(x, 'pattern', chr(1), 'g'), chr(1))"

#endif
