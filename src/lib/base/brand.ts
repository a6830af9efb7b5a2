/** A nominal type. It prevents mixing up two strings with different meanings, and costs nothing at run time. */
export type Brand<T, Name extends string> = T & { readonly __brand: Name };
