//! A backup of everything includes all data, and a risk names all data that it lacks.
